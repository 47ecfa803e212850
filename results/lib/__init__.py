"""The ledger of long suites and figures: `fingerprints` of a checkout, the file of `entries`, and their `status`."""
