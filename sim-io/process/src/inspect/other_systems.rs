//! The views where node processes cannot run. No value of these types exists.
#![allow(missing_docs, reason = "they mirror `view`")]

use std::path::PathBuf;

use sim_runtime::NodeId;

use super::{Mapping, Registers};

pub fn processes(_node: NodeId) -> Vec<ProcessView> {
    Vec::new()
}

#[derive(Clone)]
pub enum ProcessView {}

impl ProcessView {
    pub fn id(&self) -> u32 {
        match *self {}
    }

    pub fn name(&self) -> String {
        match *self {}
    }

    pub fn command_line(&self) -> Vec<String> {
        match *self {}
    }

    pub fn executable(&self) -> PathBuf {
        match *self {}
    }

    pub fn threads(&self) -> Vec<ThreadView> {
        match *self {}
    }

    pub fn read(&self, _address: u64, _into: &mut [u8]) -> usize {
        match *self {}
    }

    pub fn mappings(&self) -> Vec<Mapping> {
        match *self {}
    }

    pub fn can_be_followed(&self) -> bool {
        match *self {}
    }

    pub fn instruction_before(&self, _address: u64) -> Option<u64> {
        match *self {}
    }

    pub fn own_pages(&self, _mapping: &Mapping) -> Vec<std::ops::Range<u64>> {
        match *self {}
    }

    pub fn file_of_image(&self, _path: &str) -> Option<PathBuf> {
        match *self {}
    }

    pub fn auxiliary_vector(&self) -> Vec<u8> {
        match *self {}
    }
}

#[derive(Clone)]
pub enum ThreadView {}

impl ThreadView {
    pub fn id(&self) -> u32 {
        match *self {}
    }

    pub fn name(&self) -> String {
        match *self {}
    }

    pub fn registers(&self) -> Option<Registers> {
        match *self {}
    }

    pub fn float_registers(&self) -> Option<Vec<u8>> {
        match *self {}
    }

    pub fn signal_info(&self, _signal: i32) -> Option<Vec<u8>> {
        match *self {}
    }

    pub fn call(&self) -> Option<String> {
        match *self {}
    }
}
