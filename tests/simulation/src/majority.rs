//! Requires progress while a minority of the members is down, before the run heals all of them.
//!
//! The disks stay as slow as the faults have left them, and unfinished joins, drains and moves continue.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use rotabase_raft::cluster::{AdminRequest, ClusterStatus};
use tokio::time::sleep;

use crate::Thresholds;
use crate::clients::World;
use crate::faults::restart_failed;
use crate::history::Answer;
use crate::host::{Host, Role};
use crate::operator::{AdminOperation, Operator};
use crate::random::SeededRandom;
use crate::workload::Statement;

/// The time limit for each step that the running members must complete.
const TIMEOUT: Duration = Duration::from_secs(40);

/// The time limit with shrunk thresholds. A member that starts or catches up may then need a slow sync for each of
/// several thousand entries.
const SHRUNK_TIMEOUT: Duration = Duration::from_mins(30);

/// The pause between two attempts of a step.
const RETRY: Duration = Duration::from_millis(100);

/// The time within which a healthy shard completes a change of voters that has begun.
const JOINT_CONFIGURATION_MAX: Duration = Duration::from_secs(3);

/// The shortest sync of a slow disk. With random latencies, an election would eventually meet only fast syncs.
const SLOW_SYNC: Duration = Duration::from_millis(400);

/// The events that accompany the failure of a minority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outage {
    /// The operator drains a member or moves a vote.
    VotesMove,
    /// All disks are slow.
    SlowDisks,
    /// A node joins, and fails too.
    ReplacementFails,
    /// Two of five voters fail, and the operator reduces the voters to three.
    FewerVoters,
    /// A member is replaced, and a second one fails before the first failed node returns.
    MembersChange,
    /// The members return in turn with new addresses.
    AddressesChange,
}

/// The step that the running members did not complete in time.
type Stalled = String;

/// One outage of a cluster whose network has healed.
pub(crate) struct MajorityCheck<'a> {
    pub(crate) world: &'a Arc<World>,
    pub(crate) operator: &'a Arc<Operator>,
    pub(crate) random: &'a SeededRandom,
    pub(crate) thresholds: Thresholds,
}

impl MajorityCheck<'_> {
    /// Runs the outage that the seed chooses, and records a lack of progress. The failed hosts stay down.
    pub(crate) async fn run(&self) {
        let mut outages = vec![Outage::VotesMove, Outage::SlowDisks, Outage::ReplacementFails];
        if !self.world.has_write_nodes {
            outages.extend([Outage::FewerVoters, Outage::MembersChange, Outage::AddressesChange]);
        }
        let outage = *self.random.pick(&outages);
        self.world.tasks.note(format!("outage: {outage:?}"));

        if let Err(step) = self.survive(outage).await {
            let statuses = self.operator.statuses();
            let wrong = format!("{outage:?}: a majority runs, but cannot {step}: {statuses:?}");
            self.world.history.wrong(wrong);
        }
    }

    async fn survive(&self, outage: Outage) -> Result<(), Stalled> {
        // A lost or removed member has already used up the one failure that three voters tolerate.
        if self.operator.has_lost_members() {
            self.settle().await?;
        }

        match outage {
            Outage::VotesMove => {
                self.fail_one();
                self.operator
                    .begin(*self.random.pick(&[AdminOperation::Drain, AdminOperation::Move]));
                self.pause().await;
            }
            Outage::SlowDisks => {
                self.running().iter().for_each(|host| host.delay_syncs(SLOW_SYNC));
                self.fail_one();
            }
            Outage::ReplacementFails => self.fail_replacement().await?,
            Outage::FewerVoters => self.reduce_voters().await?,
            Outage::MembersChange => self.change_members().await?,
            Outage::AddressesChange => self.change_addresses().await?,
        }
        self.write_everywhere().await
    }

    async fn fail_replacement(&self) -> Result<(), Stalled> {
        self.fail_one();
        let replacement = self.join().await?;
        self.pause().await;
        replacement.retire();

        self.repeat("remove a dead node", || self.operator.remove(replacement.id)).await?;
        self.join().await.map(drop)
    }

    async fn reduce_voters(&self) -> Result<(), Stalled> {
        self.settle().await?;
        let members = self.operator.statuses().swap_remove(0).members;
        for _ in members.iter().filter(|member| !member.draining).count()..5 {
            self.join().await?;
        }
        self.command(AdminRequest::Voters(5)).await?;
        self.settle().await?;
        // The status already shows five voters in the joint configuration, which still needs two of the former three.
        sleep(JOINT_CONFIGURATION_MAX).await;

        self.fail_one();
        self.fail_one();
        self.command(AdminRequest::Voters(3)).await?;
        self.pause().await;
        Ok(())
    }

    async fn change_members(&self) -> Result<(), Stalled> {
        self.settle().await?;
        let absent = self.fail_one();
        let leaving = Arc::clone(self.random.pick(&self.running()));
        self.join().await?;
        self.command(AdminRequest::Drain(leaving.id)).await?;
        self.repeat("remove a drained node", || self.operator.remove(leaving.id)).await?;
        leaving.retire();

        let has_left =
            |status: &ClusterStatus| status.all_shards().all(|it| !it.voters.contains(&leaving.id));
        let are_replaced = || async { self.operator.statuses().iter().all(has_left) };
        self.repeat("replace a removed voter", are_replaced).await?;
        self.fail_one();
        absent.boot();
        Ok(())
    }

    async fn change_addresses(&self) -> Result<(), Stalled> {
        self.settle().await?;
        let first = self.fail_one();
        let second = self.fail_one();
        let seed = Arc::clone(self.random.pick(&self.running()));
        second.boot_at_new_address(&seed);
        self.write_everywhere().await?;

        self.fail(&seed);
        first.boot_at_new_address(&second);
        // The former seed will know none of the new addresses, but its own is still valid.
        Ok(())
    }

    /// Requires a response of the system shard, and a write in each data shard.
    async fn write_everywhere(&self) -> Result<(), Stalled> {
        self.command(AdminRequest::Voters(3)).await?;
        let writes = (0..usize::from(self.world.shape.shards)).map(|number| {
            self.repeat("write", move || self.write(self.world.workload.probe(number)))
        });
        join_all(writes).await.into_iter().collect()
    }

    async fn write(&self, statement: Statement) -> bool {
        let processes = self.world.member_processes();
        if processes.is_empty() {
            return false;
        }
        let answer = self.world.execute(self.random, self.random.pick(&processes), statement).await;
        matches!(answer, Answer::Stored { .. })
    }

    fn running(&self) -> Vec<Arc<Host>> {
        let mut hosts = self.world.hosts();
        hosts.retain(|host| host.role.is_member() && host.is_up());
        hosts
    }

    fn fail_one(&self) -> Arc<Host> {
        let host = Arc::clone(self.random.pick(&self.running()));
        self.fail(&host);
        host
    }

    fn fail(&self, host: &Host) {
        host.kill(false, |unsynced| self.random.index(unsynced + 1));
    }

    async fn pause(&self) {
        sleep(self.random.milliseconds(0, 2000)).await;
    }

    async fn settle(&self) -> Result<(), Stalled> {
        let is_settled = || async {
            self.operator.retire_removed();
            self.operator.restore_needed_voter().await;
            self.operator.is_settled()
        };
        self.repeat("settle", is_settled).await
    }

    async fn join(&self) -> Result<Arc<Host>, Stalled> {
        self.repeat("end an operation", || async { !self.operator.is_busy() }).await?;
        let joined = tokio::time::timeout(self.timeout(), self.operator.join(Role::Member)).await;
        joined.map_err(|_| "admit a node".to_owned())
    }

    async fn command(&self, request: AdminRequest) -> Result<(), Stalled> {
        let succeeds = || async { matches!(self.operator.ask(&request).await, Some(Ok(_))) };
        self.repeat(&format!("execute {request:?}"), succeeds).await
    }

    fn timeout(&self) -> Duration {
        if self.thresholds == Thresholds::Shrunk { SHRUNK_TIMEOUT } else { TIMEOUT }
    }

    /// Repeats `attempt` until it succeeds.
    async fn repeat<F: Future<Output = bool>>(
        &self,
        step: &str,
        attempt: impl Fn() -> F,
    ) -> Result<(), Stalled> {
        let until = self.world.tasks.elapsed() + self.timeout();
        while !attempt().await {
            if self.world.tasks.elapsed() > until {
                return Err(step.to_owned());
            }
            restart_failed(self.world);
            sleep(RETRY).await;
        }
        Ok(())
    }
}
