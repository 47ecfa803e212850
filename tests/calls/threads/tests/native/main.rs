//! Each race on real threads, without the simulator. A test repeats a few steps on two threads, until they show the faulty behaviour.

mod stress;

mod channels;
mod last_message;
mod others;
mod redis;
