//! Programs with threads that were not used to tune the search: `results/async_bugs.md` has their results.
