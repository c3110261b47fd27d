/* Parses and formats the names of a mirror receiver's state files; see mirror_state_names.h. */
#include "client/overlay/mirror_state_names.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

bool note_name_parse(const char *name, const char *kind, uint32_t *ret_path)
{
    const char *dash = strchr(name, '-');
    char *end = NULL;
    *ret_path = dash ? (uint32_t)strtoul(dash + 1, &end, 16) : 0;
    return end != NULL && *end == '.' && strcmp(end + 1, kind) == 0;
}

struct short_name staging_name(uint32_t mirror)
{
    struct short_name name;
    snprintf(name.text, sizeof name.text, STAGING_PREFIX "%08" PRIx32, mirror);
    return name;
}
