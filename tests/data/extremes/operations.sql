-- One operation per line. Each may reject an extreme value, but not with an internal error.
COPY ssim TO STDOUT
COPY schedule_messages TO STDOUT (SINCE :start)
COPY schedule_messages TO STDOUT (SINCE :start, ASM_UNTIL '2030-01-01', TIME_MODE local)
COPY legs TO STDOUT (FORMAT binary)
SELECT * FROM changes_since(:start)
SELECT * FROM violation_causes()
SELECT * FROM violations_of_change(:change)
SELECT * FROM overruled_edits(:change)
SELECT * FROM affected_edits(:change)
SELECT * FROM schedule_violations FOR SYSTEM_TIME AS OF :start
SELECT * FROM scenario_changes('extremes')
SELECT t.* FROM legs, ferry_time(arrival_airport, departure_airport, aircraft_type) t WHERE id = :leg
SELECT f.* FROM schedule_violations v, suggest_fixes(v.kind, v.leg_id, interval '3 hours') f
CALL delay_leg(:leg, '5 hours')
CALL delay_leg(:leg, '5 hours', false)
CALL delay_leg(:leg, '-5 minutes')
CALL assign_open_rotations()
CALL chain_open_legs()
UPDATE legs SET rotation_id = NULL; CALL chain_open_legs(); CALL assign_open_rotations()
CALL plan_season()
CALL plan_season('-infinity', replan => true, ferry_cost => 40)
UPDATE legs SET rotation_id = NULL; CALL plan_season()
CALL fit_open_legs('2027-03-10', '2027-03-12')
CALL repair_routing('2027-03-10', '2027-03-12', max_delay => '1 hour')
CALL repair_routing('-infinity', 'infinity')
UPDATE legs SET departure_airport = arrival_airport, arrival_airport = departure_airport
UPDATE legs SET arrival_time = arrival_time + interval '1 minute'; SELECT * FROM schedule_violations
UPDATE airports SET time_zone = 'Pacific/Apia', minimum_ground_time = '5 hours'; SELECT * FROM schedule_violations
