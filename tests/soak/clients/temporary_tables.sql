-- Stages rows in temporary tables. One of them hides `legs`.
--: clients nodes replica
--: pause 1000
--: covers Bound::Temporary TemporaryStatement::CreateTable
CREATE TEMP TABLE legs AS SELECT * FROM legs LIMIT 10 * {scale};
CREATE TEMP TABLE staged (number int NOT NULL, note text DEFAULT '{unique}');
--: covers TemporaryStatement::Copy
COPY staged (number) FROM STDIN;
1
2
\.
--: covers TemporaryStatement::CreateView
CREATE TEMP VIEW matched AS SELECT l.id FROM public.legs l JOIN staged ON number = flight_number;
BEGIN;
CREATE TEMP TABLE copied (LIKE staged) ON COMMIT DROP;
INSERT INTO copied SELECT generate_series(1, 100 * {scale});
SAVEPOINT loaded;
TRUNCATE copied, legs;
ROLLBACK TO loaded;
UPDATE staged SET note = NULL FROM copied WHERE copied.number = staged.number;
COMMIT;
--: maybe-empty
DELETE FROM legs;
SELECT count(*) FROM matched;
--: covers TemporaryStatement::Drop
DROP TABLE staged CASCADE;
