"""How a trial fails."""


class Failure(Exception):
    """A system gave a wrong result, or none in time. The run goes on with the next trial."""


def require(condition: object, problem: str) -> None:
    if not condition:
        raise Failure(problem)
