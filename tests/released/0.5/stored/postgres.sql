-- A dump after `shop write` has run with Engset 0.5.0. It never changes.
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
CREATE TABLE public.engset_migration_starts (
    number bigint NOT NULL,
    format integer NOT NULL,
    checksum bigint NOT NULL
);
CREATE TABLE public.engset_migrations (
    number bigint NOT NULL,
    format integer NOT NULL,
    applied_at timestamp with time zone DEFAULT CURRENT_TIMESTAMP NOT NULL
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
CREATE TABLE public.teams (
    id bigint NOT NULL,
    name text
);
INSERT INTO public.engset_extras VALUES ('accounts', '\x740002610004676f6c64690000000000000002', 1, 0, '\x83680761016100610061006a6a6c00000001680268026d000000086163636f756e7473610168026101680261016e060060f502d6a2016a');
INSERT INTO public.engset_extras VALUES ('accounts', '\x690000000000000001', 1, 1, '\x83680761016e060000703ebb760161016e060051f902d6a2016c00000002680368026d000000086163636f756e747368027704676f6c64610268026101680261026e060060f502d6a2016d0000000b8361025269577e4838f8b4680368026d000000086163636f756e747368027704676f6c64610268026101680261036e060060f502d6a2016d0000000b8361035269577e4838f8b46a6c00000001680468026d000000086163636f756e747368027704676f6c64610268026101680261036e060060f502d6a20161006e06005cf902d6a2016a6a');
INSERT INTO public.engset_extras VALUES ('accounts', '\x610004676f6c64', 0, 1, '\x83680761016100610061006c00000001680368026d000000086163636f756e74736d000000046865697268026101680261056e06006bf502d6a2016d0000000b8361075269577e4838f8b46a6c00000001680468026d000000086163636f756e74736d000000046865697268026101680261056e06006bf502d6a20161016e06005ff902d6a2016a6a');
INSERT INTO public.engset_fences VALUES ('accounts', -1, 2192244837320296425);
INSERT INTO public.engset_fences VALUES ('accounts', 1, 1);
INSERT INTO public.engset_fences VALUES ('accounts', 0, 3);
INSERT INTO public.engset_format VALUES (1);
INSERT INTO public.engset_migration_starts VALUES (1, 1, 1805806112421102920);
INSERT INTO public.engset_migration_starts VALUES (2, 1, 4319832955004866250);
INSERT INTO public.engset_migration_starts VALUES (3, 1, 7728199860170810553);
INSERT INTO public.engset_migrations VALUES (1, 1, '2027-01-02 10:47:27.571172+00');
INSERT INTO public.engset_migrations VALUES (2, 1, '2027-01-02 10:47:27.609162+00');
INSERT INTO public.engset_migrations VALUES (3, 1, '2027-01-02 10:47:27.714129+00');
INSERT INTO public.engset_rows VALUES ('accounts', '\x740002610004676f6c64690000000000000002', 4294967297, '\x8368036102610174000000037706646967697473610177086861735f72756e67770566616c736577056f776e65726d00000000');
INSERT INTO public.engset_rows VALUES ('accounts', '\x690000000000000001', 4294967300, '\x8368036102610174000000047706646967697473610077086861735f72756e67770566616c736577056e6f7465736c0000000361016d0000000374776f68027704676f6c6446400c0000000000006a77056f776e65726d000000045a6fc3ab');
INSERT INTO public.engset_services VALUES ('accounts', -2);
INSERT INTO public.teams VALUES (1, 'red');
ALTER TABLE ONLY public.engset_extras
    ADD CONSTRAINT engset_extras_pkey PRIMARY KEY (service, key);
ALTER TABLE ONLY public.engset_fences
    ADD CONSTRAINT engset_fences_pkey PRIMARY KEY (service, shard);
ALTER TABLE ONLY public.engset_format
    ADD CONSTRAINT engset_format_pkey PRIMARY KEY (format);
ALTER TABLE ONLY public.engset_migration_starts
    ADD CONSTRAINT engset_migration_starts_pkey PRIMARY KEY (number);
ALTER TABLE ONLY public.engset_migrations
    ADD CONSTRAINT engset_migrations_pkey PRIMARY KEY (number);
ALTER TABLE ONLY public.engset_rows
    ADD CONSTRAINT engset_rows_pkey PRIMARY KEY (service, key);
ALTER TABLE ONLY public.engset_services
    ADD CONSTRAINT engset_services_pkey PRIMARY KEY (service);
ALTER TABLE ONLY public.teams
    ADD CONSTRAINT teams_pkey PRIMARY KEY (id);
CREATE INDEX engset_extras_due ON public.engset_extras USING btree (service, shard, due_ms, key) WHERE (due_ms > 0);
CREATE INDEX names ON public.teams USING btree (name);
