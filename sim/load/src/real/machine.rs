//! This machine as the host of a load.

use std::time::Duration;

use tribunal_engine::client::block_on;
use tribunal_engine::driver::Platform as _;
use tribunal_engine::driver::real::RealPlatform;

use crate::host::{Host, Job};

pub(super) struct Machine {
    pub(super) platform: RealPlatform,
    pub(super) threads: usize,
}

impl Host for Machine {
    type Platform = RealPlatform;

    fn platform(&self) -> &RealPlatform {
        &self.platform
    }

    fn threads(&self) -> usize {
        self.threads
    }

    fn spawn(&self, job: Job<RealPlatform>) -> Result<(), String> {
        let clock = *self.platform.clock();
        let work = move || block_on(async { job(RealPlatform::of_client().with_clock(clock)).await });
        let thread = std::thread::Builder::new().name("load".to_owned()).spawn(work);
        thread.map(drop).map_err(|error| format!("cannot start a thread: {error}; lower --threads"))
    }

    #[cfg(target_os = "linux")]
    fn timer(platform: &RealPlatform) -> Box<dyn crate::host::Timer> {
        match exact::ExactTimer::new(*platform.clock()) {
            Ok(timer) => Box::new(timer),
            // Its lateness shows as the generator's delay.
            Err(_) => Box::new(crate::host::ClockTimer::new(*platform.clock())),
        }
    }

    #[cfg(unix)]
    fn processor_time() -> Duration {
        rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime).try_into().unwrap_or_default()
    }
}

/// tokio's timers ring at whole milliseconds, which is more than the latency of a fast cluster.
#[cfg(target_os = "linux")]
mod exact {
    use std::io;
    use std::task::{Context, Poll, ready};

    use rustix::time::{
        Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create,
        timerfd_settime,
    };
    use tokio::net::unix::pipe::Receiver;
    use tribunal_engine::driver::Clock as _;
    use tribunal_engine::driver::real::RealClock;
    use tribunal_engine::time::Instant;

    pub(super) struct ExactTimer {
        clock: RealClock,
        timer: Receiver,
        set_to: Option<Instant>,
    }

    impl ExactTimer {
        pub(super) fn new(clock: RealClock) -> io::Result<ExactTimer> {
            let timer =
                timerfd_create(TimerfdClockId::Monotonic, TimerfdFlags::NONBLOCK | TimerfdFlags::CLOEXEC)?;
            Ok(ExactTimer { clock, timer: Receiver::from_owned_fd_unchecked(timer)?, set_to: None })
        }
    }

    impl crate::host::Timer for ExactTimer {
        fn poll_until(&mut self, context: &mut Context<'_>, deadline: Instant) -> Poll<()> {
            loop {
                let left = deadline.since(self.clock.now().mono);
                if left.is_zero() {
                    return Poll::Ready(());
                }
                if self.set_to.replace(deadline) != Some(deadline) {
                    let it_value = Timespec {
                        tv_sec: left.as_secs().cast_signed(),
                        tv_nsec: left.subsec_nanos().into(),
                    };
                    let once = Itimerspec { it_interval: Timespec::default(), it_value };
                    timerfd_settime(&self.timer, TimerfdTimerFlags::empty(), &once)
                        .expect("the time is valid");
                }
                // Each expiry is a new edge, so the count need not be read.
                ready!(self.timer.poll_read_ready(context)).expect("the runtime outlives its timers");
                _ = self.timer.try_io(|| Err::<(), _>(io::ErrorKind::WouldBlock.into()));
            }
        }
    }
}
