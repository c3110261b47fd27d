/* The scratch space of this process (base/scratch_file.h), for tables that grow with a tree. What
 * exceeds its cache goes to an unnamed file in $TMPDIR, or else in /var/tmp. */
#ifndef TOYSTORE_FS_CLIENT_SPILL_FILE_H
#define TOYSTORE_FS_CLIENT_SPILL_FILE_H

#include "base/scratch_file.h"

struct scratch *spill_space(void);
/* Returns true if the scratch space has had an error, so that no data read from it may be used.
 * Prints the cause and the remedy the first time. */
bool spill_has_failed(void);

#endif
