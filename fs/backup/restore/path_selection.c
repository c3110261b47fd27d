/* Restores one path from a chain of archives; see path_selection.h. */
#include "backup/restore/path_selection.h"

#include "base/name_quoting.h"
#include "client/spill_file.h"

#include <stdio.h>
#include <stdlib.h>

/* The member that holds the last state of a path. A directory has no data, so its member follows
 * the choice (member_pack()), and its archive is not read again. */
struct choice {
    uint64_t file, number;
    enum { CHOICE_FILE, CHOICE_HARD_LINK, CHOICE_DIRECTORY } kind;
};

static void member_pack(const struct member *member, struct buf *out)
{
    buf_append(out, member, sizeof *member);
    for (size_t i = 0; i < member->xattr_count; i++) {
        const struct vfs_xattr *xattr = &member->xattrs[i];
        buf_append(out, &xattr->value.size, sizeof xattr->value.size);
        buf_append(out, xattr->name, strlen(xattr->name) + 1);
        buf_append(out, xattr->value.data, xattr->value.size);
    }
}

/* The caller frees the path and the array of extended attributes, which borrow from `bytes`. */
static void member_unpack(struct slice bytes, const char *path, struct member *ret)
{
    const uint8_t *at = sorter_value_take(bytes, ret, sizeof *ret).data;
    ret->path = base_string(slice_str(path));
    ret->xattrs = base_alloc((ret->xattr_count + 1) * sizeof *ret->xattrs);
    for (size_t i = 0; i < ret->xattr_count; i++) {
        struct vfs_xattr *xattr = &ret->xattrs[i];
        memcpy(&xattr->value.size, at, sizeof xattr->value.size);
        xattr->name = (const char *)at + sizeof xattr->value.size;
        xattr->value.data = (const uint8_t *)xattr->name + strlen(xattr->name) + 1;
        at = xattr->value.data + xattr->value.size;
    }
}

void selection_free(struct selection *selection)
{
    path_map_free(&selection->chosen);
    link_origins_free(&selection->links);
    MAP_VALUES (void, value, &selection->enclosing)
        member_free(value);
    map_free(&selection->enclosing);
    bucket_selection_free(&selection->buckets);
}

size_t selection_archive_of(struct selection *selection, const char *path)
{
    struct choice choice;
    return path_map_read(&selection->chosen, slice_str(path), &choice, sizeof choice)
               ? choice.file
               : selection->file_count;
}

/* ---- choosing ---- */

/* The selected paths in a deletion list. */
struct deleted {
    const char *top;
    bool has_top;
    struct path_sorter paths;
};

static void note_deletion(void *arg, const char *path)
{
    struct deleted *deleted = arg;
    deleted->has_top = deleted->has_top || strcmp(path, deleted->top) == 0;
    if (path_is_within(path, deleted->top))
        path_sorter_add(&deleted->paths, path);
}

/* Reads a deletion list, and drops its paths from the selection. A list that deletes the selected
 * path itself is only noted, not applied: the user wants that path's last state. */
static void read_deletions(struct selection *selection, size_t file, struct tar_reader *reader)
{
    struct deleted deleted = {.top = selection->path};
    path_sorter_init(&deleted.paths, spill_space(), PATHS_PARENTS_LAST);
    tar_reader_deletions(reader, note_deletion, &deleted);
    if (deleted.has_top)
        selection->deleted_by = file;
    while (!deleted.has_top && path_sorter_next(&deleted.paths))
        path_map_remove(&selection->chosen, deleted.paths.path);
    path_sorter_clear(&deleted.paths);
}

static void choose(struct selection *selection, size_t file, const struct member *member)
{
    struct buf record = {0};
    struct choice choice = {.file = file,
                            .number = member->number,
                            .kind = member->kind == MEMBER_HARD_LINK ? CHOICE_HARD_LINK
                                    : member_is_directory(member)    ? CHOICE_DIRECTORY
                                                                     : CHOICE_FILE};
    if (selection->deleted_by != selection->file_count) /* it has been created again */
        path_map_free(&selection->chosen);
    selection->deleted_by = selection->file_count;
    buf_append(&record, &choice, sizeof choice);
    if (choice.kind == CHOICE_DIRECTORY)
        member_pack(member, &record);
    path_map_put(&selection->chosen, slice_str(member->path), buf_slice(&record));
    buf_free(&record);
}

/* Adds the member to the selection if it is at or below the selected path, replacing any earlier
 * member of that name, or keeps it if it is a directory above that path. Takes over the member. */
static void read_member(struct selection *selection, size_t file, struct member *member)
{
    link_origins_note(&selection->links, member);
    if (path_is_within(member->path, selection->path)) {
        choose(selection, file, member);
    } else if (member_is_directory(member) && path_is_within(selection->path, member->path)) {
        member_free(map_remove(&selection->enclosing, slice_str(member->path)));
        map_put(&selection->enclosing, slice_str(member->path), member);
        return;
    }
    member_free(member);
}

static bool read_archive(struct selection *selection, size_t file, enum verification verification)
{
    struct tar_reader *reader = tar_reader_open(selection->files[file], NULL, verification);
    if (reader == NULL)
        return false;
    for (struct member *member;
         !spill_has_failed() && (member = tar_reader_next(reader)) != NULL;) {
        if (member->kind == MEMBER_FILE || member->kind == MEMBER_HARD_LINK) {
            read_member(selection, file, member);
            continue;
        }
        if (member->kind == MEMBER_BUCKET)
            bucket_selection_note(selection, file, reader, member);
        else if (member->kind == MEMBER_LOST_LIST)
            tar_reader_report_lost(reader, selection->path);
        else
            read_deletions(selection, file, reader);
        member_free(member);
    }
    link_origins_end_archive(&selection->links, file);
    return tar_reader_close(reader);
}

bool selection_read(struct selection *selection, char *const *files, size_t file_count,
                    const char *path, enum verification verification)
{
    *selection = (struct selection){
        .path = path, .files = files, .file_count = file_count, .deleted_by = file_count};
    link_origins_init(&selection->links);
    for (size_t i = 0; i < file_count; i++)
        if (!read_archive(selection, i, verification))
            return false;
    bool is_found =
        path_map_count(&selection->chosen) > 0 || path_map_count(&selection->buckets.versions) > 0;
    if (spill_has_failed())
        return false;
    if (!is_found)
        report_path(path, "is in none of the archives; `tar -tf ARCHIVE` lists their paths");
    else if (selection->deleted_by != file_count)
        fprintf(stderr, "toystore: %s: restoring it as it was before %s, which deletes it\n",
                quote_name(path), quote_name(files[selection->deleted_by]));
    return is_found;
}

/* ---- extracting ---- */

/* A selected path, and the member that has its data. Hard links share that member, even if its own
 * name is not selected. */
struct wanted {
    uint64_t file, number;
    struct slice path;
};

static void wanted_add(struct sorter *all, const struct choice *choice, const char *path)
{
    uint8_t key[2 * sizeof(uint64_t)];
    sorter_key_of_u64(key, choice->file);
    sorter_key_of_u64(key + sizeof(uint64_t), choice->number);
    SORTER_ADD(all, BYTES_OF(key), slice_str(path));
}

static bool wanted_peek(struct sorter *all, struct wanted *ret)
{
    struct sorter_record record;
    if (!sorter_peek(all, &record))
        return false;
    *ret = (struct wanted){sorter_key_to_u64(record.key.data),
                           sorter_key_to_u64(record.key.data + sizeof(uint64_t)), record.value};
    return true;
}

/* Extracts the member under the first of its wanted paths, and links the others to that one. */
static void extract_wanted(struct extraction *extraction, struct tar_reader *reader,
                           const struct member *member, uint64_t file, struct sorter *all)
{
    char *first = NULL;
    for (struct wanted next;
         wanted_peek(all, &next) && next.file == file && next.number == member->number;
         sorter_pop(all)) {
        struct member renamed =
            first == NULL ? *member : (struct member){.kind = MEMBER_HARD_LINK, .target = first};
        renamed.path = base_string(next.path);
        extract_member(extraction, reader, &renamed);
        if (first == NULL)
            first = renamed.path;
        else
            free(renamed.path);
    }
    free(first);
}

/* Extracts the wanted files of the archive `file`, which are the next ones. Returns false if that
 * archive is broken or has changed. */
static bool extract_from(const struct selection *selection, struct extraction *extraction,
                         uint64_t file, struct sorter *all, enum verification verification)
{
    struct tar_reader *reader =
        tar_reader_open(selection->files[file], &extraction->progress, verification);
    struct member *member;
    struct wanted next;
    if (reader == NULL)
        return false;
    while (wanted_peek(all, &next) && next.file == file && !store_io_failed(extraction->io) &&
           (member = tar_reader_next(reader)) != NULL) {
        extract_wanted(extraction, reader, member, file, all);
        member_free(member);
    }
    bool found_all = !wanted_peek(all, &next) || next.file != file;
    if (!found_all && !store_io_failed(extraction->io))
        report_path(selection->files[file], "changed while it was being read");
    if (extraction_can_continue(extraction))
        tar_reader_verify_rest(reader);
    return tar_reader_close(reader) && found_all;
}

/* Restores the selected directories, and adds the other paths to `all`. */
static void extract_directories(struct selection *selection, struct extraction *extraction,
                                struct sorter *all)
{
    struct path_sorter chosen;
    path_map_sort(&selection->chosen, PATHS_PARENTS_FIRST, &chosen);
    while (!store_io_failed(extraction->io) && path_sorter_next(&chosen)) {
        struct choice choice;
        struct member directory;
        struct slice rest = sorter_value_take(chosen.value, &choice, sizeof choice);
        if (choice.kind == CHOICE_DIRECTORY) {
            member_unpack(rest, chosen.path, &directory);
            extract_member(extraction, NULL, &directory);
            free(directory.xattrs);
            free(directory.path);
        } else if (choice.kind == CHOICE_FILE ||
                   link_origins_find(&selection->links, choice.file, &choice.number)) {
            wanted_add(all, &choice, chosen.path);
        } else if (!spill_has_failed()) {
            report_path(chosen.path,
                        "not restored: the target of this hard link is not in its archive");
            extraction->failures++;
        }
    }
    path_sorter_clear(&chosen);
}

/* Restores the selected members. Directories come first, so that no file is ever below one with
 * default permissions. */
bool selection_extract(struct selection *selection, struct extraction *extraction,
                       enum verification verification)
{
    char **above = paths_sorted(&selection->enclosing);
    struct sorter all;
    bool intact = true;
    for (char **path = above; *path; path++) {
        const struct member *member = map_get(&selection->enclosing, slice_str(*path));
        if (**path == '\0')
            extract_member(extraction, NULL, member);
        else
            extract_enclosing_directory(extraction, member);
    }
    paths_free(above);
    sorter_init(&all, spill_space());
    extract_directories(selection, extraction, &all);
    sorter_seal(&all);
    for (struct wanted next; intact && wanted_peek(&all, &next);)
        intact = extract_from(selection, extraction, next.file, &all, verification);
    sorter_clear(&all);
    return intact && !spill_has_failed() &&
           bucket_selection_extract(selection, extraction, verification);
}
