/* The origins of hard links; see hard_link_targets.h. */
#include "backup/restore/hard_link_targets.h"

#include "client/spill_file.h"

/* A record of `names` has a path, its NUL and the member's number as its key, and this value. */
enum name_role { NAME_OF_FILE, NAME_OF_LINK, NAME_OF_TARGET };

struct named_member {
    uint64_t number, role;
};

void link_origins_init(struct link_origins *links)
{
    *links = (struct link_origins){.origins.scratch = spill_space()};
    sorter_init(&links->names, spill_space());
}

void link_origins_free(struct link_origins *links)
{
    sorter_clear(&links->names);
    scratch_map_free(&links->origins);
}

static void add_name(struct link_origins *links, const char *path, uint64_t number, uint8_t role)
{
    struct buf key = {0};
    uint8_t bytes[sizeof number];
    buf_append(&key, path, strlen(path) + 1);
    buf_append(&key, sorter_key_of_u64(bytes, number).data, sizeof bytes);
    SORTER_ADD(&links->names, buf_slice(&key), BYTES_OF(role));
    buf_free(&key);
}

void link_origins_note(struct link_origins *links, const struct member *member)
{
    bool is_link = member->kind == MEMBER_HARD_LINK;
    links->has_links = links->has_links || is_link;
    if (is_link) /* first, so that a link to its own name finds the earlier member */
        add_name(links, member->target, member->number, NAME_OF_TARGET);
    if (!member_is_directory(member))
        add_name(links, member->path, member->number, is_link ? NAME_OF_LINK : NAME_OF_FILE);
}

/* Adds to `targets` the member that each link names, under the link's number. */
static void find_targets(struct sorter *names, struct sorter *targets)
{
    struct buf last_path = {0};
    struct named_member last = {0};
    sorter_seal(names);
    for (struct sorter_record record; sorter_next(names, &record);) {
        struct slice path = slice_of(record.key.data, record.key.size - sizeof(uint64_t));
        struct slice number = slice_of(path.data + path.size, sizeof(uint64_t));
        if (record.value.data[0] != NAME_OF_TARGET) {
            last_path.size = 0;
            buf_append(&last_path, path.data, path.size);
            last = (struct named_member){sorter_key_to_u64(number.data), record.value.data[0]};
        } else if (slice_equal(path, buf_slice(&last_path))) {
            SORTER_ADD(targets, number, BYTES_OF(last));
        }
    }
    buf_free(&last_path);
}

void link_origins_end_archive(struct link_origins *links, uint64_t file)
{
    struct sorter targets;
    sorter_init(&targets, spill_space());
    if (links->has_links)
        find_targets(&links->names, &targets);
    sorter_clear(&links->names);
    links->has_links = false;
    sorter_seal(&targets);
    for (struct sorter_record record; sorter_next(&targets, &record);) {
        struct named_member target;
        uint64_t link[] = {file, sorter_key_to_u64(record.key.data)};
        sorter_value_take(record.value, &target, sizeof target);
        if (target.role == NAME_OF_FILE || link_origins_find(links, file, &target.number))
            scratch_map_put(&links->origins, BYTES_OF(link), BYTES_OF(target.number));
    }
    sorter_clear(&targets);
}

bool link_origins_find(struct link_origins *links, uint64_t file, uint64_t *number)
{
    uint64_t link[] = {file, *number};
    struct slice origin;
    bool is_found = scratch_map_get(&links->origins, BYTES_OF(link), &origin);
    if (is_found)
        sorter_value_take(origin, number, sizeof *number);
    return is_found;
}
