-- The table of migrations in format 1, as both databases have it after two migrations. Never change this file.
CREATE TABLE engset_migrations (number BIGINT PRIMARY KEY, format INTEGER NOT NULL, applied_at TIMESTAMPTZ NOT NULL DEFAULT CURRENT_TIMESTAMP);
INSERT INTO engset_migrations VALUES (1, 1, '2026-12-30 23:00:00');
INSERT INTO engset_migrations VALUES (20261230, 1, '2026-12-30 23:00:01');
