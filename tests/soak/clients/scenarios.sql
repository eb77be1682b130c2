-- The life of a scenario, while the other scripts change the plan.
--: clients nodes
SET rotabase.consistency = strong;
--: covers ProcedureId::CreateScenario
CALL create_scenario('{unique}');
SET rotabase.scenario = '{unique}';
UPDATE legs SET itinerary_variation = itinerary_variation % 9 + 1 WHERE id = md5('leg4')::uuid
  RETURNING itinerary_variation \gset
INSERT INTO airports (code) VALUES ('SCN');
TABLE schedule_violations;
RESET rotabase.scenario;
--: covers ProcedureId::DropScenarioChange
CALL drop_scenario_change('{unique}', 'airports', 'SCN');
SELECT count(*) FROM scenario_changes('{unique}') HAVING count(*) = 1;
--: covers ProcedureId::MergeScenario
CALL merge_scenario('{unique}');
SELECT id FROM legs WHERE id = md5('leg4')::uuid AND itinerary_variation = {itinerary_variation};
--: covers ProcedureId::DropScenario
CALL drop_scenario('{unique}');
