//! The tree of known blocks, and its committed part.

use std::collections::BTreeMap;
use std::iter::successors;

use crate::block::{Block, BlockId, View};
use crate::mutant::{Mutant, Planted};
use crate::safety::commits_parent;

pub struct Chain {
    blocks: BTreeMap<BlockId, Block>,
    /// Of committed blocks.
    heights: BTreeMap<BlockId, u64>,
    committed_view: View,
    /// The last block that could not be committed, and its missing ancestor. The chain goes on growing while a block is
    /// missing, and walking it again for each certificate would take quadratic time.
    gap: Option<(BlockId, BlockId)>,
}

/// A certified block that must be fetched.
pub struct Missing(pub BlockId);

impl Chain {
    pub fn new(blocks: Vec<Block>) -> Self {
        let blocks = blocks.into_iter().map(|block| (block.id(), block)).collect();
        Self { blocks, heights: [(BlockId::GENESIS, 0)].into(), committed_view: 0, gap: None }
    }

    pub fn committed_view(&self) -> View {
        self.committed_view
    }

    pub fn get(&self, id: BlockId) -> Option<&Block> {
        self.blocks.get(&id)
    }

    pub fn insert(&mut self, id: BlockId, block: Block) {
        self.blocks.insert(id, block);
    }

    /// The block and its ancestors, as far as they are known.
    pub fn ancestry(&self, id: BlockId) -> impl Iterator<Item = &Block> {
        successors(self.get(id), |block| self.get(block.parent))
    }

    /// Applies the commit rule to a certified block and its ancestors, which are certified too. Returns the newly committed
    /// blocks with their heights, the oldest first.
    pub fn commit(&mut self, certified: BlockId, planted: Planted) -> Result<Vec<(u64, BlockId)>, Missing> {
        let (mut id, mut committed) = (certified, Vec::new());
        let mut is_committed = planted.has(Mutant::EarlyCommit);
        while !self.heights.contains_key(&id) {
            if let Some((tip, missing)) = self.gap
                && tip == id
                && self.get(missing).is_none()
            {
                id = missing;
            }
            let Some(block) = self.get(id) else {
                if id != certified {
                    self.gap = Some((certified, id));
                }
                return Err(Missing(id));
            };
            if is_committed {
                committed.push(id);
            }
            is_committed |= commits_parent(block, planted);
            id = block.parent;
        }
        let committed: Vec<_> = (self.heights[&id] + 1..).zip(committed.into_iter().rev()).collect();
        for (height, id) in &committed {
            self.heights.insert(*id, *height);
            self.committed_view = self.blocks[id].view;
        }
        Ok(committed)
    }
}

#[cfg(test)]
mod tests {
    use sim_io::NodeId;

    use super::*;

    /// The number of committed blocks in a chain of these views whose last block is certified.
    fn committed(views: &[View], mutant: Option<Mutant>) -> usize {
        let (mut chain, mut parent, mut parent_view) = (Chain::new(Vec::new()), BlockId::GENESIS, 0);
        for &view in views {
            let block =
                Block { view, author: NodeId(1), parent, parent_view, time_us: 0, requests: Vec::new() };
            (parent, parent_view) = (block.id(), view);
            chain.insert(parent, block);
        }
        chain.commit(parent, Planted(mutant)).ok().expect("no block is missing").len()
    }

    #[test]
    fn a_long_chain_is_committed_when_its_missing_first_block_arrives() {
        let block = |view, parent| Block {
            view,
            author: NodeId(1),
            parent,
            parent_view: view - 1,
            time_us: 0,
            requests: Vec::new(),
        };
        let (mut chain, first) = (Chain::new(Vec::new()), block(1, BlockId::GENESIS));
        let mut tip = first.id();
        for view in 2..=20_000 {
            let next = block(view, tip);
            tip = next.id();
            chain.insert(tip, next);
            assert!(matches!(chain.commit(tip, Planted(None)), Err(Missing(id)) if id == first.id()));
        }
        chain.insert(first.id(), first);
        assert!(chain.commit(tip, Planted(None)).is_ok_and(|committed| committed.len() == 19_999));
    }

    #[test]
    fn only_consecutive_views_commit() {
        for (views, count) in [(&[1][..], 0), (&[1, 2], 1), (&[1, 3], 0), (&[1, 3, 4], 2), (&[1, 2, 4, 6], 1)]
        {
            assert_eq!(committed(views, None), count, "{views:?}");
        }
        assert_eq!(committed(&[1, 3], Some(Mutant::CommitOverGap)), usize::from(cfg!(feature = "mutants")));
    }
}
