/* state_directory: where toystore keeps notes on this machine, outside any data directory. */
#ifndef TOYSTORE_STATE_DIRECTORY_H
#define TOYSTORE_STATE_DIRECTORY_H

#include <stdbool.h>
#include <stddef.h>

/* Writes the directory's path to `to`. Returns false if the user has none. It may not exist. */
bool state_directory(char *to, size_t size);
/* Like mkdir -p of what stands before the last slash. Changes `path` only temporarily. */
void state_make_parents(char *path);

#endif
