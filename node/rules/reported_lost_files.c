/* The list of files whose loss has been reported; see reported_lost_files.h. */
#include "rules/reported_lost_files.h"

#include "base/hash.h"
#include "rules/key.h"

struct reported_id reported_id_of(struct slice key, bool is_live)
{
    char text[OP_TEXT_SIZE + 1];
    struct op_id file = key_file(key);
    struct reported_id id;
    op_text(text, &file);
    struct hash128 hash = hash128(file.sequence != 0 ? slice_str(text) : key);
    memcpy(id.bytes, hash.bytes, sizeof id.bytes);
    id.bytes[0] = (uint8_t)((id.bytes[0] & ~1U) | is_live);
    return id;
}

bool reported_files_cover(struct slice list, struct reported_id id)
{
    for (size_t at = 0; at + REPORTED_ID_SIZE <= list.size; at += REPORTED_ID_SIZE) {
        const uint8_t *listed = list.data + at;
        if ((listed[0] == id.bytes[0] || listed[0] == (id.bytes[0] | 1)) &&
            memcmp(listed + 1, id.bytes + 1, REPORTED_ID_SIZE - 1) == 0)
            return true;
    }
    return false;
}
