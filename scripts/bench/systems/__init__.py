"""How to start and drive kith and its peers. Nothing here measures."""
