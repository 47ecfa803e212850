//! The tests of the HTTP client that need no real server.

mod layers;
