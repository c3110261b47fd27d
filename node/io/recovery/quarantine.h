/* quarantine: keeps suspect data. A starting node never deletes data that corruption or a repair
 * has orphaned. It moves the data to aside-DATE in the data directory, where it stays until the
 * administrator removes it. */
#ifndef TOYSTORE_IO_RECOVERY_QUARANTINE_H
#define TOYSTORE_IO_RECOVERY_QUARANTINE_H

#include "base/base.h"

/* A symbolic link to KEEP-CHUNKS, which the functions below ignore. Release 0.3.0 does not know
 * that file, but takes the link for a quarantine, and so keeps the unknown chunks too. */
#define QUARANTINE_KEEP_LINK "aside-chunks"

/* Creates DIRECTORY/aside-DATE, with `why` in the file WHY. `ret_path` must have PATH_MAX bytes. */
int quarantine_create(const char *directory, const char *why, char *ret_path);

/* Removes a new quarantine directory, as of a failed repair, unless data has been moved into it. */
void quarantine_discard(const char *path);

/* Writes the path of the quarantine directory to `ret_path`, or a shell pattern if there are
 * several. Returns false if there is none. */
bool quarantine_find(const char *directory, char *ret_path, size_t size);

/* Like quarantine_find(), but names the newest one. `ret_path` must have PATH_MAX bytes. */
bool quarantine_newest(const char *directory, char *ret_path);

/* Calls `each` with the path of every quarantine directory. */
void quarantine_each(const char *directory, void (*each)(void *arg, const char *path), void *arg);

#endif
