/* state_directory: where toystore keeps notes on this machine, outside any data directory. */
#ifndef TOYSTORE_SYSTEM_STATE_DIRECTORY_H
#define TOYSTORE_SYSTEM_STATE_DIRECTORY_H

#include <stdbool.h>
#include <stddef.h>

/* Writes the path of the user's state directory, which may not exist yet, to `to`. Returns false if
 * the user has none. */
bool state_directory(char *to, size_t size);

/* A note is a small text file. Root's state directory is shared with the service's user, so these
 * functions open the note's directory with trusted_open(), and never follow a link at its name. */

/* Reads up to `size` - 1 bytes of a small state file as a string. Returns false if there is no such
 * file. */
bool state_note_read(const char *path, char *to, size_t size);
/* Replaces a small state file atomically, and creates its directories. Returns 0 or a negative
 * errno. */
int state_note_write(const char *path, const char *text);
void state_note_remove(const char *path);

#endif
