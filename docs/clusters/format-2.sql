-- format-2.sql - creates the objects of format 2 in an entity store on PostgreSQL: see stores.md.
CREATE TABLE engset_extras (service text COLLATE "C", key bytea, shard int8 NOT NULL,
  due_ms int8 NOT NULL, data bytea NOT NULL, PRIMARY KEY (service, key)) WITH (fillfactor = 80);
CREATE INDEX engset_extras_due ON engset_extras (service, shard, due_ms, key) WHERE due_ms > 0;
CREATE OR REPLACE PROCEDURE engset_write_2(name text, shards int8[], fences int8[], keys bytea[],
  versions int8[], states bytea[], next_versions int8[], times int8[], extras bytea[],
  INOUT results text, INOUT refusal text) LANGUAGE plpgsql AS $$
DECLARE stored int8[]; f record; done int := 0; step int := cardinality(keys);
  is_migrated bool := EXISTS (SELECT FROM engset_services s WHERE service = name AND s.shards < 0);
BEGIN
  FOR f IN SELECT shard, fence FROM engset_fences WHERE service = name AND shard = ANY (shards)
      ORDER BY shard FOR UPDATE LOOP
    stored[f.shard] := f.fence;
  END LOOP;
  SET CONSTRAINTS ALL IMMEDIATE;
  WHILE done < cardinality(keys) LOOP
    BEGIN
      FOR i IN done + 1 .. done + step LOOP
        IF stored[shards[i]] IS DISTINCT FROM fences[i] THEN
          results := results || 'f';
          CONTINUE;
        ELSIF versions[i] = 0 AND next_versions[i] = 0 THEN
          PERFORM WHERE NOT EXISTS (SELECT FROM engset_rows WHERE service = name AND key = keys[i]);
        ELSIF versions[i] = 0 THEN
          INSERT INTO engset_rows VALUES (name, keys[i], next_versions[i], states[i])
            ON CONFLICT (service, key) DO NOTHING;
        ELSIF next_versions[i] = 0 THEN
          DELETE FROM engset_rows WHERE service = name AND key = keys[i] AND version = versions[i];
        ELSE
          UPDATE engset_rows SET version = next_versions[i], state = coalesce(states[i], state)
            WHERE service = name AND key = keys[i] AND version = versions[i];
        END IF;
        IF NOT FOUND THEN
          results := results || 'v';
          CONTINUE;
        ELSIF NOT is_migrated THEN
          RAISE 'the service no longer has format 2';
        ELSIF times[i] >= 0 AND length(extras[i]) = 0 THEN
          DELETE FROM engset_extras WHERE service = name AND key = keys[i];
        ELSIF times[i] >= 0 THEN
          INSERT INTO engset_extras VALUES (name, keys[i], shards[i], times[i], extras[i])
            ON CONFLICT (service, key) DO UPDATE
            SET shard = excluded.shard, due_ms = excluded.due_ms, data = excluded.data;
        END IF;
        results := results || 'w';
      END LOOP;
    EXCEPTION
      WHEN insufficient_resources OR system_error OR undefined_table THEN RAISE;
      WHEN OTHERS THEN
        refusal := SQLERRM;
        results := CASE WHEN step = 1 THEN results || 'r' ELSE '' END;
        step := 1;
        SET LOCAL lock_timeout = '4ms';
    END;
    done := length(results);
  END LOOP;
  PERFORM set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off';
  COMMIT;
END $$;
