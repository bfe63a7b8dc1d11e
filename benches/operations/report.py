"""Compares the costs at both sizes with the limits."""

from typing import NamedTuple

from cases import Step
from server import Cost

LIMIT_MS, GROWTH = 1000, 12
# Below these, background work and the response's fixed parts decide the growth.
FLOOR_MS, FLOOR_BYTES = 100, 100_000


class Row(NamedTuple):
    step: Step
    usual: Cost
    large: Cost

    @property
    def growth(self) -> float:
        return self.large.cpu_ms / max(self.usual.cpu_ms, FLOOR_MS / GROWTH)

    def excess(self, judges_wall_time: bool) -> float:
        """Returns the largest ratio of a measurement to its limit."""
        slowest = max(self.large.cpu_ms, self.large.wall_ms if judges_wall_time else 0)
        size_growth = self.large.size / max(self.usual.size, FLOOR_BYTES / GROWTH)
        # Every list is ten times as long, so a size affects the order only if it exceeds the limit.
        ratios = [slowest / LIMIT_MS, self.growth / GROWTH, size_growth / GROWTH if size_growth > GROWTH else 0]
        return 0 if self.step.mode == "exempt" else max(ratios)


def print_table(rows: list[Row], judges_wall_time: bool) -> None:
    print("Each cell has the usual size, and then ten times that. Growth is that of the CPU time, from at least "
          f"{FLOOR_MS / GROWTH:.0f} ms.\n")
    print("| Step | Wall, ms | Server CPU, ms | Client CPU, ms | Response, kB | Growth | |\n|---|--:|--:|--:|--:|--:|---|")
    for row in sorted(rows, key=lambda it: (-it.excess(judges_wall_time), -it.large.cpu_ms)):
        pairs = [f"{usual / unit:,.0f} / {large / unit:,.0f}" for usual, large, unit in zip(row.usual, row.large, [1, 1, 1, 1000])]
        verdict = "over the limit" if row.excess(judges_wall_time) > 1 else row.step.mode or ""
        print(f"| `{row.step!s:.110}` | {' | '.join(pairs)} | {row.growth:.1f} | {verdict} |")
