/* names: the directories that were listed lately, with what stands in them; of a large one a
 * stretch in the order of the cookies, which is that of whoever walks through it.
 *
 * What this node puts itself is not told by the owners. When that has ended it knows what it has
 * put.
 *
 * Enters from coord_get.c, coord_list.c and ask_put.c, and with RECALL from the owners (memory.c).
 */
#include "core/lease/names.h"
#include "core/lease/grant.h"
#include "core/lease/memory.h"

#include "base/hash.h"
#include "base/map.h"
#include "core/state/state.h"
#include "rules/key.h"

#include <stdlib.h>

enum {
    DIRECTORIES_MAX = 4096,
    ENTRIES_ALL_MAX = 1 << 16, /* of all directories, some 250 bytes each */
    ENTRIES_MIN = 64,          /* a page that is worth asking for */
    ENTRIES_A_GET = 32,        /* cost hardly more than to ask for one name */
    ENTRIES_TRIED = 4096,      /* then they must have saved as much as they cost */
    COUNTERS = 1024,           /* of names looked for; directories share them */
    REST_MS = 1000,            /* where others change things, too */
    REFUSED_MS = 100,
    TIDY_MS = 1000
};

struct entry {
    bool certain; /* the owners show this */
    bool put;     /* by this node since: whatever a page says of it may be older */
    bool clean;   /* it was certain before the put that is under way, */
    bool absent;  /* and that nothing stood there */
    bool mixed;   /* there were several at once */
    unsigned puts;
    uint8_t kind;
    struct op_id op;
    struct toystore_attributes attributes;
};

struct directory {
    struct list link; /* in names->order, the oldest first */
    struct slice key; /* owned */
    struct memory_ask ask;
    struct op_id asker;
    uint64_t listing;
    uint64_t from, upto; /* all with these cookies are here; less than upto */
    bool reading;        /* the next page is on its way */
    bool granted;        /* all owners that matter have granted a lease, with the first page */
    struct map entries;  /* name -> struct entry */
};

/* What happened in a directory within a term. */
struct use {
    size_t asked, known; /* names looked for, and those for which nobody had to be asked */
    size_t read;         /* entries */
};

struct counter {
    uint64_t since_us, rest_until_us;
    struct use now, before;
    bool many; /* it has more than a page of names */
};

struct names {
    struct map directories; /* key -> struct directory */
    struct list order;
    size_t entries;    /* of all */
    uint64_t listings; /* so far */
    struct counter counters[COUNTERS];
    struct timer tidy;
};

struct names *names_new(void)
{
    struct names *names = base_alloc(sizeof *names);
    list_init(&names->order);
    return names;
}

static void directory_free(struct names *names, struct directory *directory)
{
    names->entries -= directory->entries.count;
    list_remove(&directory->link);
    map_remove(&names->directories, directory->key);
    MAP_EACH(entry, &directory->entries)
    free(entry->value);
    map_free(&directory->entries);
    free(directory);
}

void names_free(struct names *names)
{
    LIST_EACH(link, &names->order)
    directory_free(names, container_of(link, struct directory, link));
    map_free(&names->directories);
    free(names);
}

/* Drops what is over, and the oldest where it is too much. */
static void drop_old(const struct core *core)
{
    struct names *names = core->names;
    LIST_EACH(link, &names->order)
    {
        struct directory *oldest = container_of(link, struct directory, link);
        if (names->directories.count <= DIRECTORIES_MAX && names->entries <= ENTRIES_ALL_MAX &&
            memory_holds(core, &oldest->ask))
            return;
        directory_free(names, oldest);
    }
}

static void tidy(struct core *core, struct timer *timer)
{
    drop_old(core);
    if (core->names->directories.count > 0)
        timer_set_after_ms(core, timer, TIDY_MS, tidy);
}

/* ---- what is certain ---- */

/* The key's directory, if its lease holds. */
static const struct directory *held(const struct core *core, struct slice key)
{
    const struct directory *directory =
        key.size > 0 ? map_get(&core->names->directories, key_parent(key)) : NULL;
    bool holds = directory != NULL && directory->granted && memory_holds(core, &directory->ask);
    return holds ? directory : NULL;
}

bool names_holds(const struct core *core, struct slice key)
{
    return held(core, key) != NULL;
}

static bool covers(const struct directory *directory, struct slice key)
{
    uint64_t cookie = key_cookie(key_name(key));
    return cookie >= directory->from && cookie < directory->upto;
}

bool names_lack(const struct core *core, struct slice key)
{
    const struct directory *directory = held(core, key);
    return directory != NULL && covers(directory, key) &&
           map_get(&directory->entries, key_name(key)) == NULL;
}

bool names_show(const struct core *core, struct slice key, struct listing *ret)
{
    const struct directory *directory = held(core, key);
    const struct entry *entry =
        directory != NULL ? map_get(&directory->entries, key_name(key)) : NULL;
    if (entry == NULL || !entry->certain)
        return false;
    *ret = (struct listing){.kind = entry->kind, .op = entry->op, .attributes = entry->attributes};
    return true;
}

static int compare_listed(const void *left, const void *right)
{
    const struct listing *a = left, *b = right;
    if (a->cookie != b->cookie)
        return a->cookie < b->cookie ? -1 : 1;
    return slice_compare(a->name, b->name);
}

struct listing *names_list(const struct core *core, struct slice directory, uint64_t after,
                           size_t max, size_t *ret_count)
{
    const struct directory *known = map_get(&core->names->directories, directory);
    size_t count = 0;
    if (known == NULL || !known->granted || !memory_holds(core, &known->ask) ||
        known->from > after + 1 || known->upto < UINT64_MAX)
        return NULL;
    struct listing *entries =
        base_alloc((min_size(max, known->entries.count) + 1) * sizeof *entries);
    MAP_EACH(item, &known->entries)
    {
        const struct entry *entry = item->value;
        uint64_t cookie = key_cookie(map_key(item));
        if (cookie <= after)
            continue;
        if (!entry->certain || (entry->kind != TOYSTORE_TOMBSTONE && count == max)) {
            free(entries);
            return NULL;
        }
        if (entry->kind != TOYSTORE_TOMBSTONE)
            entries[count++] = (struct listing){.cookie = cookie,
                                                .name = map_key(item),
                                                .kind = entry->kind,
                                                .op = entry->op,
                                                .attributes = entry->attributes};
    }
    qsort(entries, count, sizeof *entries, compare_listed);
    *ret_count = count;
    return entries;
}

/* ---- what is worth asking for ---- */

static struct counter *counter_of(const struct core *core, struct slice directory)
{
    return &core->names->counters[hash64(directory) % COUNTERS];
}

void names_asked(struct core *core, struct slice key, bool known)
{
    struct counter *counter = counter_of(core, key_parent(key));
    uint64_t terms = (core->now_us - counter->since_us) / (LEASE_TERM_MS * 1000);
    if (terms > 0) {
        counter->before = terms == 1 ? counter->now : (struct use){0};
        counter->now = (struct use){0};
        counter->since_us = core->now_us;
    }
    counter->now.asked++;
    counter->now.known += known;
}

static size_t worth(const struct counter *counter)
{
    const struct use *now = &counter->now, *before = &counter->before;
    size_t read = now->read + before->read;
    size_t gets = read < ENTRIES_TRIED ? now->asked + before->asked : now->known + before->known;
    size_t entries = gets * ENTRIES_A_GET;
    return entries >= read + max_size(ENTRIES_MIN, read / 2) ? entries - read : 0;
}

size_t names_wanted(const struct core *core, struct slice key, uint64_t *ret_after)
{
    const struct counter *counter = counter_of(core, key_parent(key));
    const struct directory *known = map_get(&core->names->directories, key_parent(key));
    uint64_t cookie = key_cookie(key_name(key));
    *ret_after = counter->many ? cookie - 1 : 0;
    /* A listing with a quorum of its own takes no lease, so each of its gets would ask for another. */
    if (core->config.read_quorum_given)
        return 0;
    if (known != NULL && memory_holds(core, &known->ask)) {
        if (known->reading || covers(known, key))
            return 0;
        *ret_after = cookie >= known->upto ? known->upto - 1 : 0;
    }
    return core->now_us < counter->rest_until_us ? 0 : min_size(worth(counter), LIST_ENTRIES_MAX);
}

/* ---- a listing ---- */

static struct entry *entry_of(const struct core *core, struct directory *directory,
                              struct slice name)
{
    struct entry *entry = map_get(&directory->entries, name);
    if (entry != NULL)
        return entry;
    entry = base_alloc(sizeof *entry);
    map_put(&directory->entries, name, entry);
    core->names->entries++;
    return entry;
}

static uint64_t begin(struct core *core, struct slice key, uint64_t after)
{
    struct names *names = core->names;
    struct names_key all;
    struct directory *old = map_get(&names->directories, key);
    if (old != NULL)
        directory_free(names, old);
    struct directory *directory = base_alloc(sizeof *directory + key.size);
    uint8_t *bytes = (uint8_t *)(directory + 1);
    if (key.size > 0)
        memcpy(bytes, key.data, key.size);
    directory->key = slice_of(bytes, key.size);
    directory->reading = true;
    directory->from = directory->upto = after > 0 ? after + 1 : 0;
    directory->asker = (struct op_id){core->session, memory_sure_after(core)};
    memory_ask(core, names_key(&all, key), &directory->ask);
    if (names->directories.count == 0)
        timer_set_after_ms(core, &names->tidy, TIDY_MS, tidy);
    map_put(&names->directories, key, directory);
    list_push_back(&names->order, &directory->link);
    LIST_EACH(link, memory_puts(core))
    {
        struct slice put = container_of(link, struct memory_put, link)->key;
        if (put.size > 0 && slice_equal(key_parent(put), key))
            entry_of(core, directory, key_name(put))->put = true;
    }
    return directory->listing = ++names->listings;
}

uint64_t names_page(struct core *core, struct slice directory, uint64_t after)
{
    if (key_is_internal(directory) || !memory_asks(core, directory) ||
        core->now_us < counter_of(core, directory)->rest_until_us)
        return 0;
    struct directory *known = map_get(&core->names->directories, directory);
    bool holds = known != NULL && memory_holds(core, &known->ask);
    if (after == 0 || !holds || after + 1 < known->from || after + 1 > known->upto)
        return begin(core, directory, after);
    if (known->reading)
        return 0;
    known->reading = true;
    return known->listing;
}

/* NULL: it brings nothing any more. */
static struct directory *listed(const struct core *core, uint64_t listing, struct slice key)
{
    struct directory *directory = listing != 0 ? map_get(&core->names->directories, key) : NULL;
    return directory != NULL && directory->listing == listing ? directory : NULL;
}

struct op_id names_asker(const struct core *core, uint64_t listing, struct slice directory)
{
    const struct directory *known = listed(core, listing, directory);
    return known != NULL ? known->asker : (struct op_id){core->session, core->sequence};
}

static void rest(struct core *core, struct slice directory, unsigned ms)
{
    struct directory *known = map_get(&core->names->directories, directory);
    counter_of(core, directory)->rest_until_us = core->now_us + ms * 1000ull;
    if (known != NULL)
        directory_free(core->names, known);
}

void names_refused(struct core *core, uint64_t listing, struct slice directory)
{
    if (listed(core, listing, directory) != NULL)
        rest(core, directory, REFUSED_MS);
}

void names_seen(struct core *core, uint64_t listing, struct slice directory,
                const struct listing *entry, bool certain)
{
    struct directory *known = listed(core, listing, directory);
    if (known == NULL)
        return;
    struct entry *to = entry_of(core, known, entry->name);
    counter_of(core, directory)->now.read++;
    if (!to->put)
        *to = (struct entry){.certain = certain,
                             .kind = entry->kind,
                             .op = entry->op,
                             .attributes = entry->attributes};
}

void names_read(struct core *core, uint64_t listing, struct slice directory, uint64_t upto)
{
    struct directory *known = listed(core, listing, directory);
    if (known == NULL)
        return;
    known->granted = true;
    known->upto = max_u64(known->upto, upto);
    known->reading = false;
    counter_of(core, directory)->many =
        known->from > 0 || known->upto < UINT64_MAX || known->entries.count > LIST_ENTRIES_MAX;
    drop_old(core);
}

/* ---- what ends it ---- */

uint64_t names_put_begins(struct core *core, struct slice key)
{
    struct directory *directory =
        key.size > 0 ? map_get(&core->names->directories, key_parent(key)) : NULL;
    if (directory == NULL)
        return 0;
    bool absent = covers(directory, key) && map_get(&directory->entries, key_name(key)) == NULL;
    struct entry *entry = entry_of(core, directory, key_name(key));
    entry->absent = absent;
    entry->clean = absent || entry->certain;
    entry->mixed = entry->mixed || entry->puts > 0;
    entry->certain = false;
    entry->put = true;
    entry->puts++;
    return directory->listing;
}

bool names_put_stood(const struct core *core, uint64_t listing, struct slice key,
                     struct listing *ret)
{
    const struct directory *directory =
        listing != 0 ? listed(core, listing, key_parent(key)) : NULL;
    const struct entry *entry =
        directory != NULL ? map_get(&directory->entries, key_name(key)) : NULL;
    if (entry == NULL || !entry->clean || entry->absent || entry->mixed)
        return false;
    *ret = (struct listing){.kind = entry->kind, .op = entry->op, .attributes = entry->attributes};
    return true;
}

/* Whoever has changed it since has recalled the lease: this is then another listing, or none. */
void names_put_ends(struct core *core, uint64_t listing, struct slice key,
                    const struct listing *entry, bool all)
{
    const struct directory *directory = listed(core, listing, key_parent(key));
    struct entry *to = directory != NULL ? map_get(&directory->entries, key_name(key)) : NULL;
    if (to == NULL || --to->puts > 0)
        return;
    if (entry != NULL && !to->mixed && (to->clean || all)) {
        to->certain = true;
        to->kind = entry->kind;
        to->op = entry->op;
        to->attributes = entry->attributes;
    }
    to->mixed = to->clean = false;
}

void names_forget(struct core *core, struct slice directory)
{
    rest(core, directory, REST_MS);
}
