-- A dump of the database that a project from the `http` template of Engset 0.3.0 creates. It never changes.
BEGIN TRANSACTION;
CREATE TABLE items (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL UNIQUE, price INTEGER NOT NULL);
INSERT INTO "items" VALUES(2,'''); DROP TABLE items; --',1);
DELETE FROM "sqlite_sequence";
INSERT INTO "sqlite_sequence" VALUES('items',2);
COMMIT;
