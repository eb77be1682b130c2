-- Four sessions change different views at once, as `dbt run` does.
--: clients nodes nodes nodes nodes
--: pause 2000
--: covers Bound::Skipped
DROP VIEW IF EXISTS draft_{client}, model_{client};
--: covers Bound::CreateView
CREATE VIEW draft_{client} AS SELECT carrier, count(*) AS legs FROM legs GROUP BY carrier;
BEGIN;
--: covers Utility::AlterView ViewChange::Rename
ALTER VIEW draft_{client} RENAME TO model_{client};
--: covers ViewChange::Comment
COMMENT ON VIEW model_{client} IS '{unique}';
--: covers ViewChange::Owner
ALTER VIEW model_{client} OWNER TO CURRENT_USER;
CREATE VIEW draft_{client} AS SELECT *, timestamptz '2027-03-01' AS since FROM model_{client};
CREATE OR REPLACE VIEW model_{client} AS SELECT carrier, count(*) AS legs, min(flight_number) FROM legs GROUP BY carrier;
COMMIT;
SELECT count(*) FROM model_{client};
--: covers Utility::DropView
DROP VIEW draft_{client};
