/* Restores one path from a chain of archives; see selection.h. */
#include "backup/selection.h"

#include "base/quote.h"

#include <stdio.h>
#include <stdlib.h>

/* The member that has a file's data. Hard links share it, even if its own name is not selected. */
struct origin {
    uint64_t file, number;
};

struct choice {
    struct origin origin;
    struct member *directory; /* a directory has no data, so its member is kept instead */
    bool unresolved;          /* a hard link whose target no archive has */
};

static void drop_choice(struct selection *selection, const char *path)
{
    struct choice *choice = map_remove(&selection->chosen, slice_str(path));
    if (choice)
        member_free(choice->directory);
    free(choice);
}

static void drop_all_choices(struct selection *selection)
{
    MAP_EACH(entry, &selection->chosen)
    {
        member_free(((struct choice *)entry->value)->directory);
    }
    map_free_with_values(&selection->chosen);
}

void selection_free(struct selection *selection)
{
    drop_all_choices(selection);
    MAP_EACH(entry, &selection->enclosing)
    {
        member_free(entry->value);
    }
    map_free(&selection->enclosing);
    bucket_selection_free(&selection->buckets);
}

bool selection_takes(const struct selection *selection, const char *path, size_t file)
{
    const struct choice *choice = map_get(&selection->chosen, slice_str(path));
    return choice && choice->origin.file == file;
}

/* ---- choosing ---- */

struct reading {
    struct selection *selection;
    size_t file;
    struct map origins; /* path -> struct origin, for every file in this archive */
    struct map deleted; /* set: the selected paths in the current deletion list */
};

static void note_deletion(void *arg, const char *path)
{
    struct reading *reading = arg;
    if (path_is_within(path, reading->selection->path))
        map_put(&reading->deleted, slice_str(path), reading);
}

/* Reads a deletion list, and drops its paths from the selection. A list that deletes the selected
 * path itself is only noted, not applied: the user wants that path's last state. */
static void read_deletions(struct reading *reading, struct tar_reader *reader)
{
    struct selection *selection = reading->selection;
    tar_reader_deletions(reader, note_deletion, reading);
    bool deletes_all = map_get(&reading->deleted, slice_str(selection->path)) != NULL;
    if (deletes_all)
        selection->deleted_by = reading->file;
    char **paths = paths_sorted(&reading->deleted);
    for (char **path = paths; *path && !deletes_all; path++)
        drop_choice(selection, *path);
    paths_free(paths);
    map_free(&reading->deleted);
    reading->deleted = (struct map){0};
}

static struct choice choice_of(struct reading *reading, const struct member *member)
{
    struct choice choice = {.origin = {reading->file, member->number}};
    if (member->kind == MEMBER_HARD_LINK) {
        const struct origin *target = map_get(&reading->origins, slice_str(member->target));
        choice.unresolved = target == NULL;
        choice.origin = target ? *target : choice.origin;
    }
    if (!member_is_directory(member) && !choice.unresolved) {
        free(map_remove(&reading->origins, slice_str(member->path)));
        map_put(&reading->origins, slice_str(member->path),
                base_copy(&choice.origin, sizeof choice.origin));
    }
    return choice;
}

/* Adds the member to the selection if it is at or below the selected path, replacing any earlier
 * member of that name, or keeps it if it is a directory above that path. Takes over the member. */
static void read_member(struct reading *reading, struct member *member)
{
    struct selection *selection = reading->selection;
    struct choice choice = choice_of(reading, member);
    struct slice path = slice_str(member->path);
    if (path_is_within(member->path, selection->path)) {
        if (selection->deleted_by != selection->file_count) /* it has been created again */
            drop_all_choices(selection);
        selection->deleted_by = selection->file_count;
        drop_choice(selection, member->path);
        choice.directory = member_is_directory(member) ? member : NULL;
        map_put(&selection->chosen, path, base_copy(&choice, sizeof choice));
        if (choice.directory)
            return;
    } else if (member_is_directory(member) && path_is_within(selection->path, member->path)) {
        member_free(map_remove(&selection->enclosing, path));
        map_put(&selection->enclosing, path, member);
        return;
    }
    member_free(member);
}

bool selection_read(struct selection *selection, char *const *files, size_t file_count,
                    const char *path, enum verification verification)
{
    *selection = (struct selection){
        .path = path, .files = files, .file_count = file_count, .deleted_by = file_count};
    for (size_t i = 0; i < file_count; i++) {
        struct reading reading = {.selection = selection, .file = i};
        struct tar_reader *reader = tar_reader_open(files[i], NULL, verification);
        if (reader == NULL)
            return false;
        for (struct member *member; (member = tar_reader_next(reader)) != NULL;) {
            if (member->kind == MEMBER_FILE || member->kind == MEMBER_HARD_LINK) {
                read_member(&reading, member);
                continue;
            }
            if (member->kind == MEMBER_BUCKET)
                bucket_selection_note(selection, i, reader, member);
            else if (member->kind == MEMBER_LOST_LIST)
                tar_reader_report_lost(reader, path);
            else
                read_deletions(&reading, reader);
            member_free(member);
        }
        map_free_with_values(&reading.origins);
        if (!tar_reader_close(reader))
            return false;
    }
    bool is_found = selection->chosen.count > 0 || selection->buckets.has_versions;
    if (!is_found)
        report_path(path, "is in none of the archives; `tar -tf ARCHIVE` lists their paths");
    else if (selection->deleted_by != file_count)
        fprintf(stderr, "toystore: %s: restoring it as it was before %s, which deletes it\n",
                quote_name(path), quote_name(files[selection->deleted_by]));
    return is_found;
}

/* ---- extracting ---- */

struct wanted {
    struct origin origin;
    char *path;
};

static int compare_wanted(const void *left, const void *right)
{
    const struct wanted *a = left, *b = right;
    if (a->origin.file != b->origin.file)
        return a->origin.file < b->origin.file ? -1 : 1;
    if (a->origin.number != b->origin.number)
        return a->origin.number < b->origin.number ? -1 : 1;
    return strcmp(a->path, b->path);
}

/* Extracts the wanted files, from *next on, that are in the same archive as *next, and advances
 * *next past them. Returns false if that archive is broken or has changed. */
static bool extract_from(const struct selection *selection, struct extraction *extraction,
                         const struct wanted **next, const struct wanted *end,
                         enum verification verification)
{
    uint64_t file = (*next)->origin.file;
    struct progress progress = {0};
    struct tar_reader *reader = tar_reader_open(selection->files[file], &progress, verification);
    struct member *member;
    if (reader == NULL)
        return false;
    while (*next < end && (*next)->origin.file == file && !store_io_failed(extraction->io) &&
           (member = tar_reader_next(reader)) != NULL) {
        struct member renamed = *member;
        for (; *next < end && (*next)->origin.file == file &&
               (*next)->origin.number == member->number;
             ++*next) {
            renamed.path = (*next)->path;
            extract_member(extraction, reader, &renamed);
            if (renamed.kind != MEMBER_HARD_LINK)
                renamed = (struct member){.kind = MEMBER_HARD_LINK, .target = renamed.path};
        }
        member_free(member);
    }
    bool found_all = *next == end || (*next)->origin.file != file;
    if (!found_all && !store_io_failed(extraction->io))
        report_path(selection->files[file], "changed while it was being read");
    if (!store_io_failed(extraction->io))
        tar_reader_verify_rest(reader);
    return tar_reader_close(reader) && found_all;
}

/* Restores the selected members. Directories come first, so that no file is ever below one with
 * default permissions. */
bool selection_extract(const struct selection *selection, struct extraction *extraction,
                       enum verification verification)
{
    char **above = paths_sorted(&selection->enclosing), **paths = paths_sorted(&selection->chosen);
    struct wanted *wanted = base_alloc((selection->chosen.count + 1) * sizeof *wanted);
    size_t count = 0;
    for (char **path = above; *path; path++) {
        const struct member *member = map_get(&selection->enclosing, slice_str(*path));
        if (**path == '\0')
            extract_member(extraction, NULL, member);
        else
            extract_enclosing_directory(extraction, member);
    }
    for (char **path = paths; *path && !store_io_failed(extraction->io); path++) {
        const struct choice *choice = map_get(&selection->chosen, slice_str(*path));
        if (choice->directory) {
            extract_member(extraction, NULL, choice->directory);
        } else if (choice->unresolved) {
            report_path(*path, "not restored: the target of this hard link is not in its archive");
            extraction->failures++;
        } else {
            wanted[count++] = (struct wanted){choice->origin, *path};
        }
    }
    qsort(wanted, count, sizeof *wanted, compare_wanted);
    bool intact = true;
    for (const struct wanted *next = wanted; intact && next < wanted + count;)
        intact = extract_from(selection, extraction, &next, wanted + count, verification);
    free(wanted);
    paths_free(paths);
    paths_free(above);
    return intact && bucket_selection_extract(selection, extraction, verification);
}
