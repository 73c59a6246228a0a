//! Saying that a member is alive, and that it leaves.

use super::Group;
use super::membership::{After, Identity, Machine, Step};
use crate::client::outcome::ClientError;
use crate::driver::Platform;
use crate::error::ErrorCode;
use crate::message::{
    ConsumerGroupHeartbeatResponse, HeartbeatResponse, LeaveGroupRequest, LeaveGroupResponse, LeavingMember,
    Request,
};
use crate::time::Duration;

/// What to send, and how long to wait for the answer.
enum Beat {
    Classic(Request, Duration),
    Consumer(Request),
}

impl<P: Platform> Group<P> {
    /// Sends the heartbeat that is due, and takes in the answer.
    ///
    /// If a joining heartbeat were sent after the leaving one, the coordinator would register a member that no client owns.
    pub(super) async fn heartbeat(&self, is_retry: bool) -> After {
        let connection = match self.coordinator_for(Step::Heartbeat).await {
            Ok(connection) => connection,
            Err(after) => return after,
        };
        let (beat, sent) = self.next_beat(is_retry);
        match beat {
            Beat::Classic(request, timeout) => {
                let answered =
                    self.coordinator.ask_over::<HeartbeatResponse>(connection, &request, timeout).await;
                if answered.is_ok() {
                    self.heard_at.set(self.cluster.now());
                }
                self.heartbeat_answered(
                    answered.map(|response| response.error).map_err(ClientError::from),
                    &sent,
                )
            }
            Beat::Consumer(request) => {
                let timeout = self.cluster.config().request_timeout;
                let answered = self
                    .coordinator
                    .ask_over::<ConsumerGroupHeartbeatResponse>(connection, &request, timeout)
                    .await;
                let now = self.cluster.now();
                match answered {
                    Ok(response) => match &mut *self.machine.borrow_mut() {
                        Machine::Consumer(machine) => machine.heartbeat_answered(&response, &sent, now),
                        Machine::Classic(_) => After::GoOn,
                    },
                    Err(error) => {
                        self.machine.borrow_mut().heartbeat_lost(now);
                        self.failed(&error.into())
                    }
                }
            }
        }
    }

    fn next_beat(&self, is_retry: bool) -> (Beat, Identity) {
        let now = self.cluster.now();
        let machine = &mut *self.machine.borrow_mut();
        let sent = machine.identity();
        let beat = match machine {
            Machine::Classic(machine) => {
                // A coordinator that is silent for a whole session is taken for dead, as Kafka's clients do it.
                // The silence counts from its last answer, one interval ago at most, or from when it was found again.
                let silent = now.since(self.heard_at.get()).min(self.config.heartbeat_interval);
                let silent = if is_retry { Duration::ZERO } else { silent };
                let left = self.config.session_timeout.saturating_sub(silent);
                let timeout = self.cluster.config().request_timeout.min(left);
                Beat::Classic(machine.heartbeat_request(now).into(), timeout)
            }
            Machine::Consumer(machine) => Beat::Consumer(machine.heartbeat_request(now).into()),
        };
        (beat, sent)
    }

    fn heartbeat_answered(&self, answered: Result<ErrorCode, ClientError>, sent: &Identity) -> After {
        let after = match answered {
            Ok(error) => match &mut *self.machine.borrow_mut() {
                Machine::Classic(machine) => machine.answered(error, sent),
                Machine::Consumer(_) => After::GoOn,
            },
            Err(error) => self.failed(&error),
        };
        if after != After::GoOn {
            self.machine.borrow_mut().heartbeat_lost(self.cluster.now());
        }
        after
    }

    /// Leaves the group. A static member of a classic group says nothing: its session runs out by itself, so that it can
    /// come back.
    pub(super) async fn leave(&self, reason: &str) {
        let request = {
            let mut machine = self.machine.borrow_mut();
            let request = self.leave_request(&machine, reason);
            machine.leave();
            request
        };
        self.client.raise();
        let timeout = self.cluster.config().request_timeout;
        // Without an answer the session runs out.
        match request {
            Some(request @ Request::LeaveGroup(_)) => {
                let _ = self.coordinator.ask::<LeaveGroupResponse>(request, timeout).await;
            }
            Some(request) => {
                let _ = self.coordinator.ask::<ConsumerGroupHeartbeatResponse>(request, timeout).await;
            }
            None => {}
        }
    }

    fn leave_request(&self, machine: &Machine, reason: &str) -> Option<Request> {
        match machine {
            Machine::Consumer(consumer) => {
                consumer.may_be_known().then(|| Request::ConsumerGroupHeartbeat(consumer.leave_request()))
            }
            Machine::Classic(_) => {
                let member_id = machine.identity().member_id;
                if self.config.group_instance_id.is_some() || member_id.is_empty() {
                    return None;
                }
                let reason = Some(reason.to_owned());
                let member = LeavingMember { member_id, group_instance_id: None, reason };
                let group_id = self.config.group_id.clone();
                Some(LeaveGroupRequest { group_id, members: vec![member] }.into())
            }
        }
    }
}
