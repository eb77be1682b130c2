//! The requests to stop or reload a server: signals, and the end of standard input.

use std::io;

use tokio::signal::unix::{Signal, SignalKind, signal};

use super::error::CliError;

/// Installs the handler of a signal, so that it no longer terminates the process. Returns the stream of signals.
pub(super) fn catch(kind: SignalKind) -> Result<Signal, CliError> {
    signal(kind).map_err(|error| CliError::io("listen for signals", error))
}

/// Installs the SIGTERM and SIGINT handlers immediately. The returned future yields the name of the first signal
/// received.
pub(super) fn stop_signal() -> Result<impl Future<Output = &'static str>, CliError> {
    let mut terminate = catch(SignalKind::terminate())?;
    let mut interrupt = catch(SignalKind::interrupt())?;
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => "SIGTERM",
            _ = interrupt.recv() => "SIGINT",
        }
    })
}

/// Like [`stop_signal`], but also yields when the terminal closes, so that the caller can remove temporary data.
pub(super) fn stop_signal_or_hangup() -> Result<impl Future<Output = &'static str>, CliError> {
    let (stop, mut hangups) = (stop_signal()?, catch(SignalKind::hangup())?);
    Ok(async move {
        tokio::select! {
            name = stop => name,
            _ = hangups.recv() => "SIGHUP",
        }
    })
}

/// Like [`stop_signal`], but also yields at the end of standard input if `watches_input` is true. The kernel closes a
/// pipe when its last writer exits, so a server can follow a parent process that was killed.
pub(super) fn stop_signal_or_end_of_input(
    watches_input: bool,
) -> Result<impl Future<Output = &'static str>, CliError> {
    let stop = stop_signal()?;
    let (reading, ended) = tokio::sync::oneshot::channel();
    if watches_input {
        // A blocking read on one of the runtime's threads would delay its shutdown.
        let read = move || reading.send(io::copy(&mut io::stdin(), &mut io::sink()));
        let thread = std::thread::Builder::new().name("stdin".to_owned()).spawn(read);
        thread.map_err(|error| CliError::io("watch standard input", error))?;
    }
    Ok(async move {
        tokio::select! {
            name = stop => name,
            Ok(_) = ended => "end of standard input",
        }
    })
}
