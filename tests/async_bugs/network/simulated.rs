//! Clients and servers of published protocols under the default faults. results/async_bugs.md lists their bugs.

mod bugs {
    mod quic;
    mod websocket;
}
