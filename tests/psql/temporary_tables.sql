-- Temporary tables and views.
\set VERBOSITY default
\set SHOW_CONTEXT never
CREATE TEMP TABLE t (a int NOT NULL, b varchar(3) DEFAULT 'x', c numeric(5, 1) NULL DEFAULT 1.25, version bigint);
INSERT INTO t (a) VALUES (1), (1), (2) RETURNING *;
INSERT INTO t VALUES (3, DEFAULT, 9.99, 7), (4, 'ab   ', DEFAULT, DEFAULT) ON CONFLICT DO NOTHING;
INSERT INTO t DEFAULT VALUES;
INSERT INTO t (a, b) VALUES (5, 'ok'), (6, 'long');
INSERT INTO t VALUES (1, 'a', 1, 1, 1);
INSERT INTO t (ctid) VALUES ('(0,1)');
INSERT INTO t (a) VALUES (1) ON CONFLICT (a) DO NOTHING;
INSERT INTO t SELECT a + 10, b FROM t;
UPDATE t SET c = c / 3, b = DEFAULT WHERE version = 7 RETURNING t;
UPDATE t SET a = nullif(a, 12);
UPDATE t SET a = a + 1 RETURNING 1 / (a - 13);
UPDATE t x SET c = v.n FROM (VALUES (1, 5), (1, 5)) v (a, n) WHERE v.a = x.a RETURNING *;
DELETE FROM t x USING t y WHERE x.a = y.a AND x.ctid > y.ctid;
TABLE t;
SELECT x.a, y, y.tableoid::regclass FROM t x LEFT JOIN t y ON y.a = x.a + 10 ORDER BY 1;
SELECT * FROM t NATURAL JOIN t y;
WITH gone AS (DELETE FROM t WHERE a > 10 RETURNING a), new AS (INSERT INTO t (a) SELECT sum(a) FROM gone)
SELECT count(*) FROM t;
SELECT to_json(t) FROM pg_temp.t ORDER BY a;

-- COPY
TRUNCATE t;
COPY t FROM STDIN (FORMAT csv, HEADER);
other,headings,are,ignored
1,"",2.26,
2,,,4
\.
COPY t (b, a) FROM STDIN (FORMAT csv, HEADER match, FORCE_NOT_NULL (b)) WHERE a > c;
b,a
no,1
,3
\.
COPY t (a, b) FROM STDIN;
8	ok
9	long
\.
COPY t (a) FROM STDIN;
\N
\.
COPY t (a) FROM STDIN;
1	2
\.
COPY t TO STDOUT (FORMAT csv, HEADER);

-- Definitions and the catalogs
CREATE TEMP TABLE t ();
CREATE TEMP TABLE IF NOT EXISTS t AS SELECT 1;
CREATE LOCAL TEMPORARY TABLE u (n, m) AS SELECT a, b, 'z' AS z FROM t;
CREATE TABLE pg_temp.empty AS (SELECT * FROM t) WITH NO DATA;
CREATE TEMP TABLE alike (days date[] DEFAULT NULL, LIKE t INCLUDING ALL, LIKE u, at timestamp(0) with time zone DEFAULT now());
CREATE TEMP TABLE moved AS WITH gone AS (DELETE FROM u WHERE n = 1 RETURNING n) SELECT * FROM gone;
SELECT n INTO TEMP selected FROM u;
SELECT n INTO TEMPORARY TABLE temp FROM u;
INSERT INTO temp TABLE selected;
SELECT ctid FROM temp GROUP BY n;
CREATE TEMP TABLE bare ();
INSERT INTO bare SELECT FROM u;
SELECT count(*) FROM bare, moved, selected;
CREATE TEMP TABLE public.bad (a int);
CREATE TEMP TABLE bad (a int, a text);
CREATE TEMP TABLE bad (xmin int);
CREATE TEMP TABLE bad (a, b) AS SELECT 1;
CREATE TEMP TABLE bad AS SELECT ROW(1, 2) AS r;
CREATE TEMP TABLE bad AS SELECT 1 / (a - 3) FROM t;
CREATE TEMP TABLE bad (a int DEFAULT 'x');
SELECT relname, relkind, relpersistence, relnatts, pg_table_is_visible(oid) FROM pg_class
WHERE relnamespace = pg_my_temp_schema() ORDER BY 1;
SELECT table_type, table_schema ~ '^pg_temp_\d+$', table_schema = (current_schemas(true))[1] FROM information_schema.tables
WHERE table_name = 't';
SELECT column_name, data_type, is_nullable, column_default, character_maximum_length, numeric_precision, numeric_scale,
    datetime_precision
FROM information_schema.columns WHERE table_name = 'alike' ORDER BY ordinal_position;
SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'pg_temp.u'::regclass ORDER BY attnum;
DROP TABLE IF EXISTS u, nosuch, empty, alike, moved, selected, bare;
CREATE TEMP TABLE stamped (n int, id uuid DEFAULT gen_random_uuid(), at timestamptz DEFAULT '2027-03-01');
CREATE TEMP VIEW march AS SELECT timestamptz '2027-03-01' AS at;
SET timezone = 'Asia/Tokyo';
INSERT INTO stamped SELECT generate_series(1, 2500);
DELETE FROM stamped WHERE n % 3 = 0 OR n BETWEEN 1000 AND 2100;
UPDATE stamped SET n = -n WHERE n % 2 = 0;
SELECT count(DISTINCT id), sum(n), min(at) FROM stamped JOIN march USING (at);
SET timezone = 'UTC';

-- Transactions and cursors
BEGIN;
INSERT INTO t (a) VALUES (4);
SAVEPOINT s;
DROP TABLE t;
CREATE TEMP TABLE t AS SELECT 'other' AS a;
SELECT 1 / 0;
ROLLBACK TO s;
DECLARE before CURSOR FOR SELECT a FROM t;
DELETE FROM t;
FETCH ALL before;
FETCH BACKWARD 2 before;
ROLLBACK;
DECLARE held CURSOR WITH HOLD FOR SELECT a FROM t;
DISCARD TEMP \; TRUNCATE nosuch;
DELETE FROM t \; CREATE TEMP TABLE lost () \; SELECT 1 / 0;
FETCH ALL held;
SELECT count(*), to_regclass('lost') FROM t;
CREATE TEMP TABLE brief ON COMMIT DROP AS SELECT 1;
CREATE TEMP TABLE emptied (a int) ON COMMIT DELETE ROWS;
INSERT INTO emptied VALUES (1);
BEGIN;
CREATE TEMP TABLE brief (a int) ON COMMIT DROP;
CREATE TEMP VIEW on_brief AS TABLE brief;
INSERT INTO emptied VALUES (2);
TABLE emptied;
COMMIT;
SELECT count(*), to_regclass('brief'), to_regclass('on_brief') FROM emptied;
SET default_transaction_read_only = on;
INSERT INTO t (a) VALUES (4);
DELETE FROM t WHERE a = 4;
CREATE TEMP TABLE bad ();
TRUNCATE t;
DROP TABLE t;
RESET default_transaction_read_only;

-- Views and name resolution
INSERT INTO airports (code) VALUES ('FRA');
CREATE VIEW stored AS SELECT code FROM airports;
CREATE TEMP VIEW earlier AS SELECT code FROM airports;
CREATE TEMP VIEW stored AS SELECT lower(code) AS code FROM stored;
CREATE TEMP TABLE airports AS SELECT 'tmp' AS code;
CREATE VIEW later AS SELECT code FROM airports;
SELECT * FROM airports, public.stored, earlier, later, stored s;
SET search_path = public, pg_temp;
SELECT a.code, l.code FROM airports a, later l;
RESET search_path;
CREATE OR REPLACE TEMP VIEW later AS SELECT 1 AS code;
CREATE OR REPLACE TEMP VIEW later AS SELECT code, 1 AS one FROM airports;
CREATE OR REPLACE TEMP VIEW t AS SELECT 1;
CREATE TEMP VIEW latest AS TABLE later;
DROP VIEW t;
DROP TABLE later;
DROP TABLE airports;
DROP TABLE airports CASCADE;
DROP VIEW stored;
TABLE stored;
PREPARE counted AS SELECT count(*) FROM t;
EXECUTE counted;
TRUNCATE t, airports;
EXECUTE counted;
DROP TABLE t;
CREATE TEMP TABLE t AS SELECT 1;
EXECUTE counted;
DISCARD TEMP;
CREATE TEMP TABLE t ();
DISCARD ALL;
SELECT count(*) FROM pg_class WHERE relpersistence = 't';
-- The fields of an interval column determine the unit of a bare number.
CREATE TEMP TABLE delays (a interval minute DEFAULT '5', b interval hour, c interval day, d interval minute to second);
INSERT INTO delays VALUES ('90', '2', '1', '1:30'), (DEFAULT, NULL, '2 days 3 hours', '45');
INSERT INTO delays SELECT '91', '3' LIMIT 1;
COPY delays FROM STDIN (FORMAT csv);
45,4,2,2:30
\.
UPDATE delays SET b = '7', (c, d) = ('3', '3:30') WHERE c IS NULL;
SELECT * FROM delays ORDER BY a;
