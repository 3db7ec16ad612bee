"""Simulated machines and networks, and the means to measure what runs on them. It knows nothing of kith."""
