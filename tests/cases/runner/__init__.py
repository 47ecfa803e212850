"""The runner of the cases. Each module imports only those above it.

manifest   reads the files `case.toml`
software   installs packages, and names them in flags
faultrun   runs the executable, and measures its CPU time
timelines  finds a timeline with the symptom, and stores it
jobs       one function for each job
tables     writes the tables of results/findings.md
"""
