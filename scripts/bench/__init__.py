"""Times what users do with kith, beside the programs that they would use otherwise. scripts/bench.sh starts it.

  cases/     what is measured; a new feature gets a step or a case there
  systems/   how to drive kith and each of its peers
  lab/       machines, networks and processes, and what they use
  runner     runs each case as trials, and report prints the results
"""
