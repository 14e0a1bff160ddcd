-- The table engset_migration_starts in format 1, beside format_1.sql. Migration 1 was "SELECT 1", and 5 was interrupted. Never change this file.
CREATE TABLE engset_migration_starts (number BIGINT PRIMARY KEY, format INTEGER NOT NULL, checksum BIGINT NOT NULL);
INSERT INTO engset_migration_starts VALUES (1, 1, 923024503229203065), (5, 1, 0);
