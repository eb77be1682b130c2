-- Imports and exports in every format.
--: clients nodes
--: maybe-empty
DELETE FROM legs WHERE carrier IN ('CP', 'CS');
SELECT now() AS began \gset
--: covers Bound::CopyFrom CopyTarget::Messages
COPY schedule_messages FROM STDIN;
SSM
UTC
NEW
CP100
02NOV26 04NOV26 1234567
J 321 CY
FRA0800 MUC0900
\.
--: covers Bound::CopyTo CopySource::Messages
COPY schedule_messages TO STDOUT WITH (SINCE '{began}') WHERE carrier = 'CP';
--: covers CopySource::Ssim
COPY ssim TO STDOUT WHERE carrier = 'CP';
UPDATE legs SET aircraft_type = '319' WHERE carrier = 'CP';
--: covers CopyTarget::Ssim
COPY ssim FROM STDIN WITH (REPLACE, OVERWRITE);
\.
SELECT count(*) FROM legs WHERE carrier = 'CP' AND aircraft_type = '321' HAVING count(*) = 3;
--: covers CopyTarget::LegRotations CopyFormat::Csv
COPY leg_rotations FROM STDIN (FORMAT csv);
imported,CP,100,,FRA,2026-11-02
\.
--: covers CopyTarget::Schedule
COPY schedule FROM STDIN;
Flight,From,To,STD (UTC),STA (UTC),Period from,Period to,Days
CS100,FRA,MUC,08:00,09:00,2026-12-07,2026-12-13,1.3.5..
\.
--: covers CopySource::Plan CopyFormat::Binary
COPY (SELECT * FROM legs WHERE carrier = 'CS') TO STDOUT (FORMAT binary);
DELETE FROM legs WHERE carrier = 'CS';
--: covers CopyTarget::Table
COPY legs FROM STDIN (FORMAT binary);
\.
--: covers CopyFormat::Text
COPY rotations (id, name) FROM STDIN (DELIMITER '|', ON_CONFLICT update);
00000000-0000-4000-8000-000000000001|{unique}
\.
--: fails 22P04
COPY ssim FROM STDIN;
not a schedule
\.
