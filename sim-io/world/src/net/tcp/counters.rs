//! Counters of streams, for the coverage table.
//!
//! Invariants: counted where it happens, never where it is asked for; a kind that is on and never happened is
//! reported as 0, and one that is off not at all.

use sim_runtime::device::Coverage;

use crate::net::network_state::NetworkState;

/// Counters of what faults did to streams; the nemesis declares those of the faults that are on.
pub(crate) const WRITES_CUT: &str = "writes cut short in a burst";
pub(crate) const WRITES_REFUSED: &str = "writes refused in a burst";
pub(crate) const FLIGHTS_SPLIT: &str = "segments split in a burst";

/// Declares the counters with their stored names, and after `=>` those in tables.
macro_rules! counters {
    ($($(#[$doc:meta])* $field:ident = $name:tt $(=> $shown:literal)? $(if $is_on:expr)?),* $(,)?) => {
        sim_runtime::declare_counters!(Streams: $($name $(=> $shown)?),*);

        /// Counters of one run.
        #[derive(Debug, Default)]
        pub(super) struct Counters { $($(#[$doc])* pub(super) $field: u64,)* }

        impl Counters {
            /// Reports what is on, and whatever else has happened.
            pub(super) fn report(&self, net: &NetworkState, into: &mut Coverage) {
                $(
                    let is_on = true $(&& ($is_on)(net))?;
                    if is_on || self.$field > 0 {
                        into.add($name, self.$field);
                    }
                )*
            }
        }
    };
}

counters! {
    started = "connections begun",
    opened = "connections opened",
    refused = "connections refused",
    timed_out = "connections timed out",
    /// Of a side that was told by the other.
    reset = "connections reset",
    aborted = "connections aborted",
    closed = "connections closed",
    power_lost = "connections left half-open",
    half_open_found = "half-open connections found out" => "half-open connections detected",
    backlog_full = "connections dropped by a full backlog",
    syns_again = "connection requests sent again",
    flights = "flights sent" => "segments sent",
    delivered = "flights delivered" => "segments delivered",
    bytes_delivered = "bytes delivered",
    lost = "flights lost" => "segments lost" if |w: &NetworkState| w.config.loss_per_million > 0,
    sent_again = "flights sent again" => "segments sent again",
    stalled = "streams stalled by a cut" if |w: &NetworkState| w.cuts_made > 0,
    windows_filled = "receive windows filled",
    writers_stalled = "writers stalled",
    destroyed = "unread bytes destroyed by a reset" if |w: &NetworkState| w.config.tcp.reset_destroys_unread_per_million > 0,
    partial_reads = "partial reads" if |w: &NetworkState| w.config.tcp.partial_read_per_million > 0,
    partial_writes = "partial writes" if |w: &NetworkState| w.config.tcp.partial_write_per_million > 0,
    writes_cut = WRITES_CUT if |_| false,
    writes_refused = WRITES_REFUSED if |_| false,
    flights_split = FLIGHTS_SPLIT if |_| false,
}
