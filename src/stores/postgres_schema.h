/* stores/postgres_schema.h - the SQL of libengset-postgres. The procedures are part of format 1.
 *
 * Each transaction is one procedure that commits by itself. So the server never holds a lock while it waits
 * for a node, not even for the Sync message behind a statement. Fences are locked in ascending order, and
 * before any row. */
#ifndef STORES_POSTGRES_SCHEMA_H
#define STORES_POSTGRES_SCHEMA_H

/* A plan is kept, and one for a table that was empty then would scan it. The keepalives free the connections
 * of a machine that is gone. */
static const char sql_session[] =
    "SET default_transaction_isolation = 'read committed'; SET lock_timeout = '1s'; SET statement_timeout = "
    "'5s';"
    "SET enable_seqscan = off; SET jit = off; SET plan_cache_mode = force_generic_plan;"
    "SET tcp_keepalives_idle = 30; SET tcp_keepalives_interval = 10; SET tcp_keepalives_count = 3";

/* Another value, such as remote_apply, is durable already. */
#define SQL_COMMIT                                                                                          \
    "  PERFORM set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = " \
    "'off';\n"                                                                                              \
    "  COMMIT;\n"

/* Returns the format. The number of the lock is "engset" in ASCII. */
static const char sql_schema[] =
    "DO $schema$ BEGIN\n"
    "SET LOCAL lock_timeout = 0;\n"
    "PERFORM pg_advisory_xact_lock(111524856423796);\n"
    "IF to_regclass('engset_format') IS NOT NULL THEN RETURN; END IF;\n"
    "CREATE TABLE engset_format (format int8 PRIMARY KEY);\n"
    "INSERT INTO engset_format VALUES (1);\n"
    "CREATE TABLE engset_services (service text COLLATE \"C\" PRIMARY KEY, shards int8 NOT NULL);\n"
    "CREATE TABLE engset_fences (service text COLLATE \"C\", shard int8, fence int8 NOT NULL,\n"
    "  PRIMARY KEY (service, shard));\n"
    "CREATE TABLE engset_rows (service text COLLATE \"C\", key bytea, version int8 NOT NULL,\n"
    "  state bytea NOT NULL, PRIMARY KEY (service, key)) WITH (fillfactor = 80);\n"

    "CREATE PROCEDURE engset_open(name text, INOUT shard_count int8) LANGUAGE plpgsql AS $$\n"
    "BEGIN\n"
    "  INSERT INTO engset_services VALUES (name, shard_count) ON CONFLICT DO NOTHING;\n"
    "  SELECT shards INTO shard_count FROM engset_services WHERE service = name;\n" SQL_COMMIT "END $$;\n"

    /* `fences` has 8 bytes for each shard. */
    "CREATE PROCEDURE engset_raise(name text, shards int8[], INOUT fences bytea) LANGUAGE plpgsql AS $$\n"
    "BEGIN\n"
    "  FOR i IN 1 .. cardinality(shards) LOOP\n"
    "    INSERT INTO engset_fences AS f VALUES (name, shards[i], 1)\n"
    "      ON CONFLICT (service, shard) DO UPDATE SET fence = f.fence + 1\n"
    "      RETURNING fences || int8send(fence) INTO fences;\n"
    "  END LOOP;\n" SQL_COMMIT "END $$;\n"

    /* `results` has a letter for each row: written, fenced, version, refused. All rows share one
     * subtransaction. If that fails each gets its own, and hardly waits for a lock. */
    "CREATE PROCEDURE engset_write(name text, shards int8[], fences int8[], keys bytea[], versions int8[],\n"
    "  states bytea[], INOUT results text, INOUT refusal text) LANGUAGE plpgsql AS $$\n"
    "DECLARE stored int8[]; f record; done int := 0; step int := cardinality(keys);\n"
    "BEGIN\n"
    "  FOR f IN SELECT shard, fence FROM engset_fences WHERE service = name AND shard = ANY (shards)\n"
    "      ORDER BY shard FOR UPDATE LOOP\n"
    "    stored[f.shard] := f.fence;\n"
    "  END LOOP;\n"
    "  SET CONSTRAINTS ALL IMMEDIATE;\n"
    "  WHILE done < cardinality(keys) LOOP\n"
    "    BEGIN\n"
    "      FOR i IN done + 1 .. done + step LOOP\n"
    "        IF stored[shards[i]] IS DISTINCT FROM fences[i] THEN\n"
    "          results := results || 'f';\n"
    "          CONTINUE;\n"
    "        ELSIF versions[i] = 0 THEN\n"
    "          INSERT INTO engset_rows VALUES (name, keys[i], 1, states[i])\n"
    "            ON CONFLICT (service, key) DO NOTHING;\n"
    "        ELSE\n"
    "          UPDATE engset_rows SET version = version + 1, state = states[i]\n"
    "            WHERE service = name AND key = keys[i] AND version = versions[i];\n"
    "        END IF;\n"
    "        results := results || CASE WHEN FOUND THEN 'w' ELSE 'v' END;\n"
    "      END LOOP;\n"
    "    EXCEPTION\n"
    "      WHEN insufficient_resources OR system_error OR undefined_table THEN RAISE;\n"
    "      WHEN OTHERS THEN\n"
    "        refusal := SQLERRM;\n"
    "        results := CASE WHEN step = 1 THEN results || 'r' ELSE '' END;\n"
    "        step := 1;\n"
    "        SET LOCAL lock_timeout = '4ms';\n"
    "    END;\n"
    "    done := length(results);\n"
    "  END LOOP;\n" SQL_COMMIT "END $$;\n"
    "END $schema$;\n"
    "SELECT max(format) FROM engset_format";

static const char sql_open[] = "CALL engset_open($1::text, $2::int8)";
static const char sql_raise[] = "CALL engset_raise($1::text, $2::int8[], '')";
static const char sql_write[] =
    "CALL engset_write($1::text, $2::int8[], $3::int8[], $4::bytea[], $5::int8[], $6::bytea[], '', '')";

/* One row for each key, in their order. A state is NULL if those before it have $3 bytes. LIMIT makes the
 * planner look up each key, whatever its statistics say. */
static const char sql_load[] = "SELECT r.version, CASE WHEN sum(length(r.state)) OVER (ORDER BY k.i) - "
                               "length(r.state) < $3::int8 THEN r.state END"
                               " FROM unnest($2::bytea[]) WITH ORDINALITY AS k (key, i)"
                               " LEFT JOIN LATERAL (SELECT version, state FROM engset_rows WHERE service = "
                               "$1::text AND key = k.key LIMIT 1) r"
                               " ON true ORDER BY k.i";

#endif
