"""The folder workloads that run between two network namespaces: home, lan, browse, scale and idle."""
