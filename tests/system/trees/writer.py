"""writer.py DIRECTORY: creates numbered files until a call fails, and prints each name once its file is closed."""
import itertools
import os
import sys


def main(directory: str) -> None:
    os.chdir(directory)
    for number in itertools.count():
        try:
            with open(str(number), 'x') as file:
                file.write(str(number))
        except OSError:
            return
        print(number, flush=True)


if __name__ == '__main__':
    main(sys.argv[1])
