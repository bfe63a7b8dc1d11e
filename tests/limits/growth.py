"""Compares the costs of requests, and collects the failures."""

import time

from replica import release_memory

# Sorting and cache misses add to tenfold growth. Below the floors, background work and the allocator decide the result.
GROWTH, CPU_FLOOR_MS, MEMORY_FLOOR_MIB = 15, 50, 70
# A replica's threads release the free pages of their own heaps every 30 seconds, which /debug/gc can't do for them.
HEAP_CLEANUP = 35
failures = []


def fail(text):
    failures.append(text)
    print("FAILED:", text[:400])


def exceeds(large, small):
    return large.cpu_ms > GROWTH * small.cpu_ms + CPU_FLOOR_MS or large.mib > GROWTH * small.mib + MEMORY_FLOOR_MIB


def check_growth(label, size, send):
    """Returns the responses to requests of a tenth of a size and of that size."""
    # Other work can only add to a measurement, so a request must be too expensive three times.
    for pause in [0, 0, HEAP_CLEANUP]:
        time.sleep(pause)
        small, large = send(max(1, size // 10)), send(size)
        if 500 in (small.status, large.status):
            fail(f"{label}: {small.text[:150]} {large.text[:150]}")
        if not exceeds(large, small):
            break
        # Otherwise, the small request reuses the memory of the large one, and seems to need none.
        release_memory()
    else:
        fail(f"{label}: from {small.cpu_ms:.0f} to {large.cpu_ms:.0f} ms, and from {small.mib:.0f} to {large.mib:.0f} MiB")
    return [small, large]
