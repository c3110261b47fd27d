/* The names of a mirror's snapshots; see mirror_snapshot_name.h. */
#include "vfs/mirror_snapshot_name.h"

#include "base/hash.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define PREFIX "mirror-"
/* Lengths of one and of all three hexadecimal numbers in a snapshot name, with leading dashes. */
enum { NUMBER_SIZE = 1 + 8, NUMBERS_SIZE = 3 * NUMBER_SIZE };

static const char *const state_words[] = {"sending", "sent", "receiving", "received"};

static void set_label(struct mirror_name *name, struct slice text)
{
    for (size_t i = 0; i < min_size(text.size, MIRROR_LABEL_SIZE_MAX); i++)
        name->label[i] = (char)(text.data[i] < 0x80 && isalnum(text.data[i]) ? text.data[i] : '_');
}

struct mirror_name mirror_name_of(const char *directory)
{
    struct mirror_name name = {.path = (uint32_t)hash64(slice_str(directory))};
    const char *slash = strrchr(directory, '/');
    set_label(&name, slice_str(slash ? slash + 1 : *directory ? directory : "root"));
    return name;
}

void mirror_name_format(const struct mirror_name *name, char ret[SNAPSHOT_NAME_SIZE_MAX + 1])
{
    snprintf(ret, SNAPSHOT_NAME_SIZE_MAX + 1,
             PREFIX "%s-%08" PRIx32 "-%08" PRIx32 "-%08" PRIx32 "-%" PRIx32 ".%s", name->label,
             name->path, name->mirror, name->cut, name->epoch & MIRROR_EPOCH_MAX,
             state_words[name->state]);
}

void mirror_name_title(const struct mirror_name *name, char ret[MIRROR_TITLE_SIZE])
{
    snprintf(ret, MIRROR_TITLE_SIZE, "%s-%08" PRIx32 "-%08" PRIx32, name->label, name->path,
             name->mirror);
}

void mirror_part_format(const struct mirror_name *name, uint32_t receiver,
                        char ret[SNAPSHOT_NAME_SIZE_MAX + 1])
{
    snprintf(ret, SNAPSHOT_NAME_SIZE_MAX + 1,
             PREFIX "%s-%08" PRIx32 "-%08" PRIx32 "-%08" PRIx32 "-%08" PRIx32 ".part", name->label,
             name->path, name->mirror, name->cut, receiver);
}

/* Reads the label and the four numbers. The caller checks the text by formatting the result. */
static bool read_fields(const char *text, struct mirror_name *ret)
{
    *ret = (struct mirror_name){0};
    if (strncmp(text, PREFIX, strlen(PREFIX)) != 0)
        return false;
    const char *label = text + strlen(PREFIX), *numbers = strchr(label, '-');
    if (numbers == NULL || strlen(numbers) <= NUMBERS_SIZE)
        return false;
    set_label(ret, slice_of(label, (size_t)(numbers - label)));
    ret->path = (uint32_t)strtoul(numbers + 1, NULL, 16);
    ret->mirror = (uint32_t)strtoul(numbers + NUMBER_SIZE + 1, NULL, 16);
    ret->cut = (uint32_t)strtoul(numbers + 2 * NUMBER_SIZE + 1, NULL, 16);
    ret->epoch = (uint32_t)strtoul(numbers + NUMBERS_SIZE + 1, NULL, 16);
    return ret->mirror != 0 && ret->cut != 0;
}

bool mirror_part_parse(const char *text, struct mirror_name *ret, uint32_t *ret_receiver)
{
    char again[SNAPSHOT_NAME_SIZE_MAX + 1];
    if (!read_fields(text, ret))
        return false;
    *ret_receiver = ret->epoch;
    ret->epoch = 0;
    mirror_part_format(ret, *ret_receiver, again);
    return strcmp(again, text) == 0;
}

bool mirror_name_parse(const char *text, struct mirror_name *ret)
{
    if (!read_fields(text, ret))
        return false;
    for (ret->state = CUT_SENDING; ret->state <= CUT_RECEIVED; ret->state++) {
        char again[SNAPSHOT_NAME_SIZE_MAX + 1];
        mirror_name_format(ret, again);
        if (strcmp(again, text) == 0)
            return true;
    }
    return false;
}
