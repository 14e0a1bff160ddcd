-- A dump after `members leave` and `members die` have run with Engset 0.7.0. It never changes.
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
INSERT INTO public.engset_fences VALUES ('counters', -1, 8264106506221409481);
INSERT INTO public.engset_fences VALUES ('single/members', -1, 8264106454492080933);
INSERT INTO public.engset_fences VALUES ('counters/members', -1, 8264106059236667501);
INSERT INTO public.engset_fences VALUES ('single/members', 10, 1);
INSERT INTO public.engset_fences VALUES ('counters/members', 118, 1);
INSERT INTO public.engset_fences VALUES ('single/members', 128, 1);
INSERT INTO public.engset_fences VALUES ('counters/members', 128, 1);
INSERT INTO public.engset_fences VALUES ('single/members', 73, 1);
INSERT INTO public.engset_fences VALUES ('counters/members', 19, 1);
INSERT INTO public.engset_fences VALUES ('counters', 2, 2);
INSERT INTO public.engset_fences VALUES ('counters', 3, 2);
INSERT INTO public.engset_format VALUES (1);
INSERT INTO public.engset_rows VALUES ('single/members', '\x6170706c69636174696f6e303130', 1, '\x010000000000000001260d0dc65bc0270a73686f70');
INSERT INTO public.engset_rows VALUES ('counters/members', '\x6170706c69636174696f6e313138', 1, '\x0100000000000000010c4d8bfa784e447673686f70');
INSERT INTO public.engset_rows VALUES ('single/members', '\x73656174303130', 10, '\x010000000000000001020000260d0dc65bc0270a0000000000000001000007d06e6f6e6f6465406e6f686f7374');
INSERT INTO public.engset_rows VALUES ('counters/members', '\x73656174313138', 10, '\x0100000000000000010200000c4d8bfa784e44760000000000000001000007d06e6f6e6f6465406e6f686f7374');
INSERT INTO public.engset_rows VALUES ('single/members', '\x6170706c69636174696f6e303733', 1, '\x0100000000000000013e3f12930cd0204973686f70');
INSERT INTO public.engset_rows VALUES ('single/members', '\x73656174303733', 2, '\x0100000000000000010101003e3f12930cd020490000000000000002000007d06e6f6e6f6465406e6f686f7374');
INSERT INTO public.engset_rows VALUES ('single/members', '\x6d6170', 2, '\x01000000000000000165184f9fc015928900066440839a47c40001493e3f12930cd02049');
INSERT INTO public.engset_rows VALUES ('counters/members', '\x6170706c69636174696f6e303139', 1, '\x01000000000000000109b048e218526a1373686f70');
INSERT INTO public.engset_rows VALUES ('counters/members', '\x73656174303139', 2, '\x01000000000000000101010009b048e218526a130000000000000002000007d06e6f6e6f6465406e6f686f7374');
INSERT INTO public.engset_rows VALUES ('counters/members', '\x6d6170', 2, '\x01000000000000000165184f9fc015928900066440839a512700041313131309b048e218526a13');
INSERT INTO public.engset_rows VALUES ('counters', '\x690000000000000000', 2, '\x8368036101610174000000017705636f756e746102');
INSERT INTO public.engset_rows VALUES ('counters', '\x690000000000000001', 2, '\x8368036101610174000000017705636f756e746102');
INSERT INTO public.engset_rows VALUES ('counters', '\x690000000000000002', 2, '\x8368036101610174000000017705636f756e746102');
INSERT INTO public.engset_rows VALUES ('counters', '\x690000000000000003', 2, '\x8368036101610174000000017705636f756e746102');
INSERT INTO public.engset_services VALUES ('counters', 10004);
INSERT INTO public.engset_services VALUES ('counters/members', 129);
INSERT INTO public.engset_services VALUES ('single/members', 129);
ALTER TABLE ONLY public.engset_fences
    ADD CONSTRAINT engset_fences_pkey PRIMARY KEY (service, shard);
ALTER TABLE ONLY public.engset_format
    ADD CONSTRAINT engset_format_pkey PRIMARY KEY (format);
ALTER TABLE ONLY public.engset_rows
    ADD CONSTRAINT engset_rows_pkey PRIMARY KEY (service, key);
ALTER TABLE ONLY public.engset_services
    ADD CONSTRAINT engset_services_pkey PRIMARY KEY (service);
