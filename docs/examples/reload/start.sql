-- Removes all legs, and loads RB10 for 1 to 4 November, for the SSIM reference. Use a scratch database.
\set QUIET on
SET client_min_messages = warning;
TRUNCATE legs;
INSERT INTO airports (code, time_zone) VALUES ('FRA', 'Europe/Berlin'), ('LHR', 'Europe/London')
  ON CONFLICT DO NOTHING;
\copy ssim from 'docs/examples/reload/first.ssim'
RESET client_min_messages;
\set QUIET off
