"""python_pool.py - the peer of an isolated pool: Python's ProcessPoolExecutor with one worker."""
import concurrent.futures
import time


def nothing() -> int:
    return 0


def python_ns(calls: int) -> float:
    """The CPU time of an empty call, in both OS processes."""
    with concurrent.futures.ProcessPoolExecutor(1) as pool:
        before = pool.submit(time.process_time_ns).result() + time.process_time_ns()
        for _ in range(calls):
            pool.submit(nothing).result()
        after = pool.submit(time.process_time_ns).result() + time.process_time_ns()
    return (after - before) / calls
