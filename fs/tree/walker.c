/* The order of a walk, and its read-ahead; see walker.h. */
#include "tree/walker_priv.h"

#include <stdlib.h>

enum {
    AHEAD_VISITS = 32,       /* the read-ahead considers this many upcoming directories */
    CALLS_MAX = 16,          /* the read-ahead starts no call while this many are in flight */
    HELD_ENTRIES_MAX = 16384 /* the read-ahead pauses while the walker holds this many entries */
};

struct walker *walker_new(struct vfs *vfs, struct vfs_path top, const struct walk_options *options)
{
    struct walker *walker = base_alloc(sizeof *walker);
    walker->options = *options;
    list_init(&walker->dropped);
    walker->top = visit_new(walker, NULL, &(struct vfs_entry){.name = ""});
    visit_resolve(walker->top, vfs, top);
    return walker;
}

bool walker_is_busy(const struct walker *walker)
{
    return walker->calls > 0;
}

void walker_free(struct walker *walker)
{
    struct list *link;
    if (walker == NULL)
        return;
    visit_drop(walker->ended);
    while (walker->current != NULL && walker->current != walker->top) {
        struct visit *visit = walker->current;
        walker->current = visit->parent;
        visit_drop(visit);
    }
    visit_drop(walker->top);
    while ((link = list_pop_front(&walker->dropped)) != NULL)
        visit_free(container_of(link, struct visit, link));
    buf_free(&walker->path);
    free(walker);
}

static struct visit *visit_of_branch(struct visit *directory, size_t number)
{
    struct branch *branch = &directory->branches[number];
    if (branch->visit == NULL)
        branch->visit =
            visit_new(directory->walker, directory, &directory->page.entries[branch->index]);
    return branch->visit;
}

/* ---- read-ahead ---- */

/* Requests the first pages of the next `*budget` directories below `directory`, in the order of the
 * walk. Each one takes from the budget, which also bounds the recursion. */
static void read_ahead_below(struct visit *directory, unsigned *budget)
{
    const struct walker *walker = directory->walker;
    for (size_t i = directory->next_branch; i < directory->branch_count; i++) {
        if (*budget == 0)
            return;
        --*budget;
        struct visit *visit = visit_of_branch(directory, i);
        if (visit->page.count == 0 && visit->cookie == 0)
            visit_turn_page(visit);
        if (visit->cookie == 0 && walker->calls < CALLS_MAX &&
            walker->held_entries < HELD_ENTRIES_MAX)
            visit_request(visit);
        read_ahead_below(visit, budget);
    }
}

static void read_ahead(struct walker *walker)
{
    unsigned budget = AHEAD_VISITS, levels = AHEAD_VISITS;
    walker->may_read_ahead = false;
    for (struct visit *at = walker->current; at != NULL && levels > 0; at = at->parent, levels--)
        read_ahead_below(at, &budget);
}

/* ---- steps ---- */

/* Sets the path to that of the current directory, followed by `name` unless that is empty. */
static void set_path(struct walker *walker, const char *name)
{
    walker->path.size = walker->current_path_size;
    buf_append(&walker->path, "/", walker->path.size > 0 && *name != '\0');
    buf_append(&walker->path, name, strlen(name) + 1);
    walker->path.size--;
}

static const struct walk_step *make_step(struct walker *walker, enum walk_event event,
                                         const struct visit *parent, const struct vfs_entry *entry)
{
    unsigned depth = walker->step.depth + (walker->step.event == WALK_ENTER);
    walker->step = (struct walk_step){.event = event,
                                      .path = (const char *)walker->path.blob->data,
                                      .depth = depth - (event == WALK_LEAVE),
                                      .parent = parent != NULL ? parent->entry.node : NULL,
                                      .entry = entry,
                                      .begins_page = event != WALK_LEAVE && parent != NULL &&
                                                     parent->next_entry == 1,
                                      .parent_data = parent != NULL ? parent->data : NULL};
    return &walker->step;
}

/* Returns the final step for the entry of `visit`, which stays allocated until the next step. */
static const struct walk_step *end_visit(struct walker *walker, struct visit *visit,
                                         enum walk_event event)
{
    make_step(walker, event, visit->parent, &visit->entry);
    walker->step.failure = visit->reply.error < 0 ? &visit->reply : NULL;
    walker->ended = visit;
    if (visit == walker->top)
        walker->top = NULL;
    return &walker->step;
}

/* Returns the first step for an entry after its lookup, and enters it if it is a directory. */
static const struct walk_step *begin_visit(struct walker *walker, struct visit *visit)
{
    visit->parent_path_size = walker->current_path_size;
    set_path(walker, visit->entry.name);
    if (visit->state == VISIT_NO_DIRECTORY)
        return end_visit(walker, visit, visit->entry.error < 0 ? WALK_UNREADABLE : WALK_FILE);
    walker->current = visit;
    walker->current_path_size = walker->path.size;
    walker->may_read_ahead = true;
    make_step(walker, WALK_ENTER, visit->parent, &visit->entry);
    walker->step.data = &visit->data;
    return &walker->step;
}

static const struct walk_step *leave_directory(struct walker *walker)
{
    struct visit *directory = walker->current;
    set_path(walker, "");
    walker->current = directory->parent;
    walker->current_path_size = directory->parent_path_size;
    walker->may_read_ahead = true;
    end_visit(walker, directory, WALK_LEAVE);
    walker->step.is_empty =
        directory->state == VISIT_LISTED && !directory->has_entries && directory->reply.error == 0;
    walker->step.data = &directory->data;
    return &walker->step;
}

static bool is_resolved(struct visit *visit)
{
    if (visit->state == VISIT_UNRESOLVED)
        visit_request(visit);
    return visit->state != VISIT_RESOLVING;
}

/* Returns the step for the next entry of the current directory's page, or NULL. */
static const struct walk_step *visit_entry(struct walker *walker)
{
    struct visit *directory = walker->current;
    if (directory->next_branch == directory->branch_count ||
        directory->branches[directory->next_branch].index != directory->next_entry) {
        const struct vfs_entry *entry = &directory->page.entries[directory->next_entry++];
        set_path(walker, entry->name);
        return make_step(walker, WALK_FILE, directory, entry);
    }
    struct visit *visit = visit_of_branch(directory, directory->next_branch);
    if (!is_resolved(visit))
        return NULL;
    directory->next_entry++;
    directory->next_branch++;
    return begin_visit(walker, visit);
}

static const struct walk_step *find_step(struct walker *walker)
{
    static const struct walk_step end = {.event = WALK_END, .path = ""};
    struct visit *directory = walker->current;
    if (directory == NULL && walker->top != NULL && !walker->is_stopped)
        return is_resolved(walker->top) ? begin_visit(walker, walker->top) : NULL;
    if (directory == NULL)
        return walker_is_busy(walker) ? NULL : &end;
    if (directory->is_skipped || walker->is_stopped)
        return leave_directory(walker);
    while (directory->next_entry == directory->page.count && visit_turn_page(directory))
        continue;
    visit_request(directory); /* the page after this one */
    if (directory->next_entry < directory->page.count)
        return visit_entry(walker);
    return directory->state == VISIT_LISTED ? leave_directory(walker) : NULL;
}

const struct walk_step *walker_next(struct walker *walker)
{
    visit_drop(walker->ended);
    walker->ended = NULL;
    const struct walk_step *step = find_step(walker);
    if (walker->may_read_ahead && !walker->is_stopped)
        read_ahead(walker);
    return step;
}

void walker_skip(struct walker *walker)
{
    assert(walker->current != NULL);
    walker->current->is_skipped = true;
}

void walker_stop(struct walker *walker)
{
    walker->is_stopped = true;
}
