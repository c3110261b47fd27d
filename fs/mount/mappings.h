/* mappings: what programs change through a mapping of a file is the kernel's until it writes it
 * back, half a minute later. This has it do so now. */
#ifndef TOYSTORE_FS_MOUNT_MAPPINGS_H
#define TOYSTORE_FS_MOUNT_MAPPINGS_H

#include "base/base.h"

/* Returns when the kernel has written back all files that the process has mapped from the file
 * system with that minor device number. The caller's thread opens and closes them, so another one
 * must answer. Returns false if some mapping may have been missed: the process is unknown (0) or
 * cannot be inspected, or a file could not be opened. */
bool mappings_write_back(uint32_t process, unsigned device);

#endif
