-- Loads the tutorial's sample schedule into an empty database. Run it from the repository root.
\set QUIET on
\copy airports from 'tests/tour/airports.csv' with (format csv, header)
\copy airplanes from 'tests/tour/airplanes.csv' with (format csv, header)
\copy ssim from 'tests/data/ssim/example_local.ssim'
\copy leg_rotations from 'tests/tour/leg_rotations.csv' with (format csv, header)
\copy airplane_rotations from 'tests/tour/airplane_rotations.csv' with (format csv, header)
\set QUIET off
