"""The folder workloads that run between two network namespaces: home, lan, scale and idle."""
