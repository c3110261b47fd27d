"""lost_backlog.py WORK: leaves a file in a backlog that does not fit on the disk, and prints its path."""
from filling import tree_with_stuck_file

print(f"{tree_with_stuck_file()}/kept")
