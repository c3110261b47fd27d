/* mmap_writeback: forces the writeback of a process's shared mappings. The kernel would otherwise
 * keep the dirty pages for about 30 s. */
#ifndef TOYSTORE_FS_MOUNT_MMAP_WRITEBACK_H
#define TOYSTORE_FS_MOUNT_MMAP_WRITEBACK_H

#include "base/base.h"

/* Makes the kernel write back all files that the process has mapped shared from the file system
 * with that minor device number, and waits for that. The calling thread opens and closes the files,
 * so another thread must serve the requests. Returns false if some mapping may have been missed:
 * the process is unknown (0) or cannot be inspected, or a file could not be opened. */
bool mappings_write_back(uint32_t process, unsigned device);

enum { MAPPINGS_STALL_MS = 100 };
/* Returns true if mappings_write_back() has been opening one file of /proc for MAPPINGS_STALL_MS,
 * as it does during an exec of the process. Any thread may call it. */
bool mappings_is_stalled(void);

#endif
