/* Compares a scan with the index; see change_detection.h. */
#include "backup/write/change_detection.h"

#include "backup/write/path_table_join.h"

static void delete_row(struct row_cursor *at, struct path_sorter *list)
{
    at->row->is_known = false;
    path_sorter_add(list, at->path);
}

/* Returns the current row if the scan has its path, or else that of the nearest ancestor that the
 * scan has. A scan without errors has the top directory. */
static struct row *closest_present(const struct row_cursor *at)
{
    size_t steps = 0;
    while (steps + 1 < at->depth && !row_is_present(row_cursor_above(at, steps)))
        steps++;
    return row_cursor_above(at, steps);
}

void changes_select_deleted(struct tree_scan *scan, enum changes_scope scope,
                            struct path_sorter *list)
{
    if (scan->errors > 0 || scan->replaced_count == 0)
        return;
    for (struct row_cursor at = {.rows = scan->rows}; row_cursor_next(&at);) {
        struct row *row = at.row, *closest = closest_present(&at);
        bool exists = closest == row;
        if (!row->is_known ||
            (exists && (*at.path == '\0' || stamp_same_kind(&row->known, &row->seen))))
            continue;
        bool may_stay = scope == CHANGES_IN_THE_WAY || row->known.is_kept;
        if (closest->mark == ROW_LOST || (may_stay && !exists && closest->is_directory))
            continue;
        delete_row(&at, list);
        closest->mark = ROW_CHANGED;
    }
}

/* ---- copies ---- */

static bool differs(const struct tree_scan *scan, const struct row *row)
{
    if (!row->is_known || row->stamp_state == ROW_STAMP_OUTDATED)
        return true;
    if (scan->detail != VFS_LIST_NAMES || row->is_directory)
        return !stamp_equal(&row->known, &row->seen);
    return row->known.inode != row->seen.inode;
}

static void mark_with_directories(void *arg, struct row_cursor *at)
{
    (void)arg;
    for (size_t steps = 0; steps < at->depth; steps++)
        row_cursor_above(at, steps)->mark = ROW_CHANGED;
}

/* Returns the scanned attributes of a changed file that may have hard links, or else NULL. With
 * VFS_LIST_NAMES the link count is 0, so any file may have some. */
static const struct stamp *changed_linked_file(const struct row *row)
{
    return row->mark == ROW_CHANGED && !row->is_directory && row->seen.links != 1 ? &row->seen
                                                                                  : NULL;
}

static const struct stamp *unchanged_entry(const struct row *row)
{
    return row->mark == ROW_UNCHANGED ? &row->seen : NULL;
}

void changes_mark(struct tree_scan *scan)
{
    bool has_links = false;
    for (struct row_cursor at = {.rows = scan->rows}; row_cursor_next(&at);) {
        if (at.row->mark == ROW_CHANGED || (at.row->mark == ROW_UNCHANGED && differs(scan, at.row)))
            mark_with_directories(NULL, &at);
        has_links = has_links || changed_linked_file(at.row) != NULL;
    }
    if (has_links && scan->known_count > 0)
        row_table_join(scan->rows, &(struct row_join){.offers = changed_linked_file,
                                                      .seeks = unchanged_entry,
                                                      .on_match = mark_with_directories});
}

/* ---- renames ---- */

static const struct stamp *known_and_present(const struct row *row)
{
    return row->is_known && row_is_present(row) ? &row->known : NULL;
}

static const struct stamp *missing_and_not_kept(const struct row *row)
{
    return row_is_missing(row) && !row->known.is_kept ? &row->known : NULL;
}

static void note_old_name(void *arg, struct row_cursor *at)
{
    at->row->is_candidate = true;
    *(bool *)arg = true;
}

static bool lacks_any_path(const struct tree_scan *scan)
{
    struct row_cursor at = {.rows = scan->rows};
    bool lacks_any = false;
    while (!lacks_any && row_cursor_next(&at))
        lacks_any = row_is_missing(at.row);
    row_cursor_end(&at);
    return lacks_any;
}

void changes_select_renamed(struct tree_scan *scan, struct path_sorter *list)
{
    bool has_old_names = false;
    if (scan->errors == 0 && lacks_any_path(scan))
        row_table_join(scan->rows, &(struct row_join){.offers = known_and_present,
                                                      .seeks = missing_and_not_kept,
                                                      .on_match = note_old_name,
                                                      .arg = &has_old_names});
    if (!has_old_names)
        return;
    /* A directory stays if a path in it does. */
    for (struct row_cursor at = {.rows = scan->rows}; row_cursor_next(&at);)
        if (row_is_missing(at.row) && !at.row->is_candidate)
            for (size_t steps = 1; steps < at.depth; steps++)
                row_cursor_above(&at, steps)->is_candidate = false;
    for (struct row_cursor at = {.rows = scan->rows}; row_cursor_next(&at);) {
        if (at.row->is_candidate)
            delete_row(&at, list);
        at.row->is_candidate = false;
    }
}
