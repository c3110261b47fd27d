/* The option --overwrite CODE, which both commands have. receive/overwrite_guard.h says when a run
 * needs it. */
#ifndef TOYSTORE_FS_MIRROR_OVERWRITE_OPTION_H
#define TOYSTORE_FS_MIRROR_OVERWRITE_OPTION_H

#include "mirror/run_context.h"

/* Stops the run, and says that `command` needs --overwrite `code`, because of `cause`. */
[[noreturn]] void overwrite_refuse(const struct run *run, const char *cause, uint32_t code,
                                   const char *command);

#endif
