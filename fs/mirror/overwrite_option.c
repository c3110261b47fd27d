/* The option --overwrite; see overwrite_option.h. */
#include "mirror/overwrite_option.h"

#include <inttypes.h>

void overwrite_refuse(const struct run *run, const char *cause, uint32_t code, const char *command)
{
    run_stop(EXIT_NO, run->directory,
             "%s; the mirror is left as it is. If the source has lost data, stop this job and see "
             "FAILOVER in toystore-mirror(7). To make the mirror equal to this source, and delete "
             "the files and newer versions that only the mirror has, run once with --overwrite "
             "%08" PRIx32 " for %s",
             cause, code, command);
}
