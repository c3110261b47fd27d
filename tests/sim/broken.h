/* broken: the rule of broken.def that is left out, by all nodes and mounts of this process. */
#ifndef TOYSTORE_SIM_BROKEN_H
#define TOYSTORE_SIM_BROKEN_H

#include <stdbool.h>

enum broken {
#define BROKEN_ROW(name, test, text) BROKEN_##name,
#include "broken.def"
#undef BROKEN_ROW
    BROKEN_COUNT
};

extern unsigned broken_rule; /* 1 + its row; 0: all are kept */

#define BROKEN(name) (broken_rule == 1 + BROKEN_##name)

#endif
