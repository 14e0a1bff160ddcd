-- A dump of format 2, after `sample write` has run with a clock in 2020. It never changes.
CREATE PROCEDURE public.engset_open(IN name text, INOUT shard_count bigint)
    LANGUAGE plpgsql
    AS $$
BEGIN
  INSERT INTO engset_services VALUES (name, shard_count) ON CONFLICT DO NOTHING;
  SELECT shards INTO shard_count FROM engset_services WHERE service = name;
  PERFORM set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off';
  COMMIT;
END $$;
CREATE PROCEDURE public.engset_raise(IN name text, IN shards bigint[], INOUT fences bytea)
    LANGUAGE plpgsql
    AS $$
BEGIN
  FOR i IN 1 .. cardinality(shards) LOOP
    INSERT INTO engset_fences AS f VALUES (name, shards[i], 1)
      ON CONFLICT (service, shard) DO UPDATE SET fence = f.fence + 1
      RETURNING fences || int8send(fence) INTO fences;
  END LOOP;
  PERFORM set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off';
  COMMIT;
END $$;
CREATE PROCEDURE public.engset_write(IN name text, IN shards bigint[], IN fences bigint[], IN keys bytea[], IN versions bigint[], IN states bytea[], INOUT results text, INOUT refusal text)
    LANGUAGE plpgsql
    AS $$
DECLARE stored int8[]; f record; done int := 0; step int := cardinality(keys);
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
        ELSIF versions[i] = 0 THEN
          INSERT INTO engset_rows VALUES (name, keys[i], 1, states[i])
            ON CONFLICT (service, key) DO NOTHING;
        ELSE
          UPDATE engset_rows SET version = version + 1, state = states[i]
            WHERE service = name AND key = keys[i] AND version = versions[i];
        END IF;
        results := results || CASE WHEN FOUND THEN 'w' ELSE 'v' END;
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
CREATE PROCEDURE public.engset_write_2(IN name text, IN shards bigint[], IN fences bigint[], IN keys bytea[], IN versions bigint[], IN states bytea[], IN next_versions bigint[], IN times bigint[], IN extras bytea[], INOUT results text, INOUT refusal text)
    LANGUAGE plpgsql
    AS $$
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
          UPDATE engset_rows SET version = next_versions[i], state = states[i]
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
CREATE TABLE public.engset_extras (
    service text NOT NULL COLLATE pg_catalog."C",
    key bytea NOT NULL,
    shard bigint NOT NULL,
    due_ms bigint NOT NULL,
    data bytea NOT NULL
)
WITH (fillfactor='80');
CREATE TABLE public.engset_fences (
    service text NOT NULL COLLATE pg_catalog."C",
    shard bigint NOT NULL,
    fence bigint NOT NULL
);
CREATE TABLE public.engset_format (
    format bigint NOT NULL
);
CREATE TABLE public.engset_rows (
    service text NOT NULL COLLATE pg_catalog."C",
    key bytea NOT NULL,
    version bigint NOT NULL,
    state bytea NOT NULL
)
WITH (fillfactor='80');
CREATE TABLE public.engset_services (
    service text NOT NULL COLLATE pg_catalog."C",
    shards bigint NOT NULL
);
INSERT INTO public.engset_extras VALUES ('accounts', '\x6200087265636569766572', 0, 0, '\x83680761016100610061006a6a6c00000001680268026d000000086163636f756e74736d0000000673656e6465726802610161016a');
INSERT INTO public.engset_extras VALUES ('accounts', '\x62000673656e646572', 0, 1591281325278, '\x83680761016e060000703ebb7601610061006c00000001680368026d000000086163636f756e74736d0000000872656365697665726802610161026d0000000383610a6a6c00000001680468026d000000086163636f756e74736d00000008726563656976657268026101610261006e0600de14c27f72016a6a');
INSERT INTO public.engset_fences VALUES ('accounts', -1, 7370997717625119137);
INSERT INTO public.engset_fences VALUES ('accounts', 0, 1);
INSERT INTO public.engset_format VALUES (1);
INSERT INTO public.engset_rows VALUES ('accounts', '\x6200087265636569766572', 4294967297, '\x836803610261017400000001770762616c616e63656101');
INSERT INTO public.engset_rows VALUES ('accounts', '\x62000673656e646572', 4294967299, '\x836803610261017400000001770762616c616e636562fffffff5');
INSERT INTO public.engset_services VALUES ('accounts', -4);
ALTER TABLE ONLY public.engset_extras
    ADD CONSTRAINT engset_extras_pkey PRIMARY KEY (service, key);
ALTER TABLE ONLY public.engset_fences
    ADD CONSTRAINT engset_fences_pkey PRIMARY KEY (service, shard);
ALTER TABLE ONLY public.engset_format
    ADD CONSTRAINT engset_format_pkey PRIMARY KEY (format);
ALTER TABLE ONLY public.engset_rows
    ADD CONSTRAINT engset_rows_pkey PRIMARY KEY (service, key);
ALTER TABLE ONLY public.engset_services
    ADD CONSTRAINT engset_services_pkey PRIMARY KEY (service);
CREATE INDEX engset_extras_due ON public.engset_extras USING btree (service, shard, due_ms, key) WHERE (due_ms > 0);
