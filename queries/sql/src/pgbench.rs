//! The hint for statements that name the tables of pgbench's built-in workloads.

/// Returns a hint about `rotabase workload` if `name` is one of pgbench's tables.
pub fn pgbench_hint(name: &str) -> Option<String> {
    name.starts_with("pgbench_").then(|| {
        "Rotabase has no pgbench tables. Run \"rotabase workload init\" to load a schedule and \
         write pgbench scripts."
            .to_owned()
    })
}
