/* dir_cache: the cache of recently listed directories and their entries. For a large directory it
 * holds one range in cookie order, which is the order in which a tree walk visits the entries.
 *
 * Replicas do not recall a lease for this node's own puts. Each such put updates the cache when it
 * ends. The entry of a file that this node has put also has the record with the value, which is
 * valid exactly as long as the entry is certain.
 *
 * The lease on a large, busy directory is renewed without reading its entries again, by a request
 * for the empty page at its end. That succeeds only if the replicas that listed the entries confirm
 * that their leases have lasted without a break. */
#include "core/lease/dir_cache.h"
#include "core/lease/key_lease_grant.h"
#include "core/lease/key_cache.h"

#include "base/hash.h"
#include "base/map.h"
#include "core/state/state.h"
#include "rules/key.h"

#include <stdlib.h>

enum {
    DIRECTORIES_MAX = 4096,
    TOTAL_ENTRIES_MAX = 1 << 16, /* cached entries of all directories, about 250 bytes each */
    /* Total size of the cached records of own puts; more would slow creates. */
    RECORD_BYTES_MAX = 1 << 20,
    ENTRIES_MIN = 64,     /* the smallest page worth prefetching */
    ENTRIES_PER_GET = 32, /* this many entries cost little more than one get */
    /* Entries that are prefetched before cache hits must justify more. */
    TRIAL_ENTRIES = 4096,
    COUNTERS = 1024, /* lookup statistics; directories share them by hash */
    /* Time without caching a directory after another session has changed it. */
    RECALL_BACKOFF_MS = 1000,
    REFUSAL_BACKOFF_MS = 100,
    RENEW_ENTRIES_MIN = 256, /* a directory with fewer entries is listed again, not renewed */
    /* Lease renewals before a new listing, which drops collected tombstones. */
    RENEWALS_MAX = 50,
    EXPIRE_INTERVAL_MS = 1000
};

struct entry {
    bool certain;     /* the entry matches the replicas */
    bool put;         /* written by this node, so a listing page may be older */
    bool was_certain; /* the entry matched the replicas before the pending put */
    bool absent;      /* the name was absent before the pending put */
    bool was_leased;  /* the lease was granted before the pending put */
    bool concurrent;  /* several puts have overlapped */
    unsigned puts;
    uint8_t kind;
    struct op_id op;
    struct toystore_attributes attributes;
    struct blob *extra;  /* `extra` field of the cached version; NULL if it has none */
    struct blob *record; /* the encoded record of version `op`, or NULL */
    struct list link;    /* in names->with_record, if there is a record */
};

struct directory {
    struct list link; /* in names->order, the oldest first */
    struct slice key; /* the directory's key; owned by this struct */
    struct key_cache_request ask;
    struct op_id asker;
    uint64_t listing;
    uint64_t from, upto; /* all entries with cookies in [from, upto) are cached */
    bool reading;        /* a request for the next page is pending */
    bool granted;        /* all required replicas granted a lease with the first page */
    bool lacks_deleted;  /* a replica has omitted tombstones */
    struct map entries;  /* name -> struct entry */
    uint64_t grants;     /* the leases of all pages (dir_cache_page_end()); 0: not renewable */
    unsigned renewals;
};

/* Statistics of a directory for one lease term. */
struct term_stats {
    size_t lookups, known; /* all lookups, and those that were cache hits */
    size_t read;           /* entries read by listings */
};

struct counter {
    uint64_t since_us, backoff_until_us;
    struct term_stats now, before;
    bool is_large; /* true if the directory has more than one page of entries */
};

struct dir_cache {
    struct map directories; /* key -> struct directory */
    struct list order;
    size_t entries;    /* cached entries of all directories */
    uint64_t listings; /* the last listing id */
    /* The entries that have a record, the oldest first. */
    struct list with_record;
    size_t record_bytes;
    struct counter counters[COUNTERS];
    struct timer expire;
};

struct dir_cache *dir_cache_new(void)
{
    struct dir_cache *names = base_alloc(sizeof *names);
    list_init(&names->order);
    list_init(&names->with_record);
    return names;
}

static void record_drop(struct dir_cache *names, struct entry *entry)
{
    if (entry->record == NULL)
        return;
    names->record_bytes -= entry->record->size;
    list_remove(&entry->link);
    blob_unref(&entry->record);
}

/* Gives an entry without a record one, and drops the oldest records beyond RECORD_BYTES_MAX. */
static void record_keep(struct dir_cache *names, struct entry *entry, struct blob *record)
{
    assert(entry->record == NULL);
    entry->record = blob_ref(record);
    names->record_bytes += record->size;
    list_push_back(&names->with_record, &entry->link);
    while (names->record_bytes > RECORD_BYTES_MAX)
        record_drop(names, container_of(names->with_record.next, struct entry, link));
}

/* Sets the version that the entry shows. Only a complete listing entry can make it certain. */
static void entry_set(struct entry *entry, const struct listing *from, bool certain)
{
    entry->certain = certain && listing_is_complete(from) && from->extra.size <= LISTING_EXTRA_MAX;
    entry->kind = from->kind;
    entry->op = from->op;
    entry->attributes = from->attributes;
    blob_unref(&entry->extra);
    entry->extra = entry->certain && from->extra.size > 0 ? blob_copy(from->extra) : NULL;
}

/* The inverse of entry_set(), for an entry that was certain. */
static struct listing entry_listing(const struct entry *entry)
{
    return (struct listing){.kind = entry->kind,
                            .op = entry->op,
                            .plain = entry->extra == NULL,
                            .attributes = entry->attributes,
                            .extra = blob_slice(entry->extra)};
}

static void directory_free(struct dir_cache *names, struct directory *directory)
{
    MAP_VALUES (struct entry, entry, &directory->entries) {
        record_drop(names, entry);
        blob_unref(&entry->extra);
    }
    names->entries -= directory->entries.count;
    list_remove(&directory->link);
    map_remove(&names->directories, directory->key);
    map_free_with_values(&directory->entries);
    free(directory);
}

void dir_cache_free(struct dir_cache *names)
{
    LIST_EACH(link, &names->order)
    directory_free(names, container_of(link, struct directory, link));
    map_free(&names->directories);
    free(names);
}

/* Evicts expired directories, and the oldest ones while the cache exceeds its limits. */
static void evict_old(const struct core *core)
{
    struct dir_cache *names = core->names;
    LIST_ITEMS (struct directory, oldest, &names->order, link) {
        if (names->directories.count <= DIRECTORIES_MAX && names->entries <= TOTAL_ENTRIES_MAX &&
            key_cache_lease_valid(core, &oldest->ask))
            return;
        directory_free(names, oldest);
    }
}

static void expire(struct core *core, struct timer *timer)
{
    evict_old(core);
    if (core->names->directories.count > 0)
        timer_set_after_ms(core, timer, EXPIRE_INTERVAL_MS, expire);
}

/* ---- lookups ---- */

/* Returns the key's cached directory if its lease is valid, or NULL. */
static const struct directory *leased_directory(const struct core *core, struct slice key)
{
    const struct directory *directory =
        key.size > 0 ? map_get(&core->names->directories, key_parent(key)) : NULL;
    bool holds =
        directory != NULL && directory->granted && key_cache_lease_valid(core, &directory->ask);
    return holds ? directory : NULL;
}

bool dir_cache_has_lease(const struct core *core, struct slice key)
{
    return leased_directory(core, key) != NULL;
}

const struct key_cache_request *dir_cache_lease(const struct core *core, struct slice key)
{
    const struct directory *directory = leased_directory(core, key);
    return directory != NULL ? &directory->ask : NULL;
}

static bool covers(const struct directory *directory, struct slice key)
{
    uint64_t cookie = key_cookie(key_name(key));
    return cookie >= directory->from && cookie < directory->upto;
}

/* A name whose tombstone was omitted is not known to be absent: the deletion may not be chosen, and
 * a get returns the forwarding pointer that a tombstone can have. */
static bool proves_absence(const struct directory *directory, struct slice key)
{
    return !directory->lacks_deleted && covers(directory, key) &&
           map_get(&directory->entries, key_name(key)) == NULL;
}

bool dir_cache_is_absent(const struct core *core, struct slice key)
{
    const struct directory *directory = leased_directory(core, key);
    return directory != NULL && proves_absence(directory, key);
}

static const struct entry *certain_entry(const struct core *core, struct slice key)
{
    const struct directory *directory = leased_directory(core, key);
    const struct entry *entry =
        directory != NULL ? map_get(&directory->entries, key_name(key)) : NULL;
    return entry != NULL && entry->certain ? entry : NULL;
}

bool dir_cache_get(const struct core *core, struct slice key, struct listing *ret)
{
    const struct entry *entry = certain_entry(core, key);
    if (entry == NULL)
        return false;
    *ret = entry_listing(entry);
    return true;
}

struct blob *dir_cache_record(const struct core *core, struct slice key)
{
    const struct entry *entry = certain_entry(core, key);
    return entry != NULL ? entry->record : NULL;
}

static int compare_listed(const void *left, const void *right)
{
    const struct listing *a = left, *b = right;
    if (a->cookie != b->cookie)
        return a->cookie < b->cookie ? -1 : 1;
    return slice_compare(a->name, b->name);
}

struct listing *dir_cache_list(const struct core *core, struct slice directory, uint64_t after,
                               size_t max, size_t *ret_count)
{
    const struct directory *known = map_get(&core->names->directories, directory);
    size_t count = 0;
    if (known == NULL || !known->granted || !key_cache_lease_valid(core, &known->ask) ||
        known->from > after + 1 || known->upto < UINT64_MAX || after == DIR_CACHE_RENEWAL)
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

/* ---- prefetch decisions ---- */

static struct counter *counter_of(const struct core *core, struct slice directory)
{
    return &core->names->counters[hash64(directory) % COUNTERS];
}

void dir_cache_count_lookup(struct core *core, struct slice key, bool known)
{
    struct counter *counter = counter_of(core, key_parent(key));
    uint64_t terms = (core->now_us - counter->since_us) / (LEASE_TERM_MS * 1000);
    if (terms > 0) {
        counter->before = terms == 1 ? counter->now : (struct term_stats){0};
        counter->now = (struct term_stats){0};
        counter->since_us = core->now_us;
    }
    counter->now.lookups++;
    counter->now.known += known;
}

static size_t prefetch_budget(const struct counter *counter)
{
    const struct term_stats *now = &counter->now, *before = &counter->before;
    size_t read = now->read + before->read;
    size_t gets =
        read < TRIAL_ENTRIES ? now->lookups + before->lookups : now->known + before->known;
    size_t entries = gets * ENTRIES_PER_GET;
    return entries >= read + max_size(ENTRIES_MIN, read / 2) ? entries - read : 0;
}

/* Whether the directory's lease should be renewed now. It is not after an own put with an unknown
 * outcome, because that put could still arrive, and would cause no recall. */
static bool renewal_is_due(const struct core *core, const struct directory *directory)
{
    return directory->grants != 0 && !directory->reading && !directory->lacks_deleted &&
           directory->entries.count >= RENEW_ENTRIES_MIN && directory->renewals < RENEWALS_MAX &&
           key_cache_lease_valid(core, &directory->ask) &&
           key_cache_renewal_due(core, &directory->ask) &&
           !key_cache_unsure_after(core, directory->asker.sequence);
}

size_t dir_cache_prefetch_size(const struct core *core, struct slice key, uint64_t *ret_after)
{
    const struct counter *counter = counter_of(core, key_parent(key));
    const struct directory *known = map_get(&core->names->directories, key_parent(key));
    uint64_t cookie = key_cookie(key_name(key));
    *ret_after = counter->is_large ? cookie - 1 : 0;
    /* A listing with a quorum of its own takes no lease, so each of its gets would ask for another.
     */
    if (core->config.read_quorum_given)
        return 0;
    if (known != NULL && renewal_is_due(core, known) && core->now_us >= counter->backoff_until_us) {
        *ret_after = DIR_CACHE_RENEWAL;
        return ENTRIES_MIN;
    }
    if (known != NULL && key_cache_lease_valid(core, &known->ask)) {
        if (known->reading || covers(known, key))
            return 0;
        *ret_after = cookie >= known->upto ? known->upto - 1 : 0;
    }
    return core->now_us < counter->backoff_until_us
               ? 0
               : min_size(prefetch_budget(counter), LIST_ENTRIES_MAX);
}

/* ---- filling the cache ---- */

static struct entry *entry_get(const struct core *core, struct directory *directory,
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

static uint64_t listing_begin(struct core *core, struct slice key, uint64_t after)
{
    struct dir_cache *names = core->names;
    struct dir_lease_key all;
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
    directory->asker = (struct op_id){core->session, key_cache_resolved_after(core)};
    key_cache_request(core, dir_lease_key(&all, key), &directory->ask);
    if (names->directories.count == 0)
        timer_set_after_ms(core, &names->expire, EXPIRE_INTERVAL_MS, expire);
    map_put(&names->directories, key, directory);
    list_push_back(&names->order, &directory->link);
    LIST_ITEMS (struct key_cache_put, item, key_cache_puts(core), link) {
        struct slice put = item->key;
        if (put.size > 0 && slice_equal(key_parent(put), key))
            entry_get(core, directory, key_name(put))->put = true;
    }
    return directory->listing = ++names->listings;
}

uint64_t dir_cache_page_begin(struct core *core, struct slice directory, uint64_t after)
{
    if (key_is_internal(directory) || !key_cache_may_lease(core, directory) ||
        core->now_us < counter_of(core, directory)->backoff_until_us)
        return 0;
    struct directory *known = map_get(&core->names->directories, directory);
    bool holds = known != NULL && key_cache_lease_valid(core, &known->ask);
    if (after == DIR_CACHE_RENEWAL) {
        if (known == NULL || !renewal_is_due(core, known))
            return 0;
        known->reading = true;
        return known->listing;
    }
    if (after == 0 || !holds || after + 1 < known->from || after + 1 > known->upto)
        return listing_begin(core, directory, after);
    if (known->reading)
        return 0;
    known->reading = true;
    return known->listing;
}

/* Returns the cached directory that `listing` fills, or NULL if it was evicted or replaced. */
static struct directory *listing_find(const struct core *core, uint64_t listing, struct slice key)
{
    struct directory *directory = listing != 0 ? map_get(&core->names->directories, key) : NULL;
    return directory != NULL && directory->listing == listing ? directory : NULL;
}

struct op_id dir_cache_requester(const struct core *core, uint64_t listing, struct slice directory)
{
    const struct directory *known = listing_find(core, listing, directory);
    return known != NULL ? known->asker : (struct op_id){core->session, core->sequence};
}

static void back_off(struct core *core, struct slice directory, unsigned ms)
{
    struct directory *known = map_get(&core->names->directories, directory);
    counter_of(core, directory)->backoff_until_us = core->now_us + ms * 1000ull;
    if (known != NULL)
        directory_free(core->names, known);
}

void dir_cache_lease_refused(struct core *core, uint64_t listing, struct slice directory)
{
    if (listing_find(core, listing, directory) != NULL)
        back_off(core, directory, REFUSAL_BACKOFF_MS);
}

void dir_cache_note_omission(struct core *core, uint64_t listing, struct slice directory)
{
    struct directory *known = listing_find(core, listing, directory);
    if (known != NULL)
        known->lacks_deleted = true;
}

void dir_cache_add_entry(struct core *core, uint64_t listing, struct slice directory,
                         const struct listing *entry, bool certain)
{
    struct directory *known = listing_find(core, listing, directory);
    if (known == NULL)
        return;
    struct entry *to = entry_get(core, known, entry->name);
    counter_of(core, directory)->now.read++;
    if (!to->put)
        entry_set(to, entry, certain);
}

void dir_cache_renewal_end(struct core *core, uint64_t listing, struct slice directory,
                           uint64_t asked_us, uint64_t grants)
{
    struct directory *known = listing_find(core, listing, directory);
    if (known == NULL)
        return;
    known->reading = false;
    known->grants = known->grants == grants ? grants : 0;
    if (known->grants == 0 || !key_cache_lease_valid(core, &known->ask))
        return;
    known->ask.asked_us = max_u64(known->ask.asked_us, asked_us);
    known->renewals++;
    list_remove(&known->link);
    list_push_back(&core->names->order, &known->link);
}

void dir_cache_page_end(struct core *core, uint64_t listing, struct slice directory, uint64_t upto,
                        uint64_t grants)
{
    struct directory *known = listing_find(core, listing, directory);
    if (known == NULL)
        return;
    known->grants = !known->granted || known->grants == grants ? grants : 0;
    known->granted = true;
    known->upto = max_u64(known->upto, upto);
    known->reading = false;
    counter_of(core, directory)->is_large =
        known->from > 0 || known->upto < UINT64_MAX || known->entries.count > LIST_ENTRIES_MAX;
    evict_old(core);
}

/* ---- invalidation ---- */

uint64_t dir_cache_put_begin(struct core *core, struct slice key)
{
    struct directory *directory =
        key.size > 0 ? map_get(&core->names->directories, key_parent(key)) : NULL;
    if (directory == NULL)
        return 0;
    bool absent = proves_absence(directory, key);
    struct entry *entry = entry_get(core, directory, key_name(key));
    entry->absent = absent;
    entry->was_leased = directory->granted;
    entry->was_certain = absent || entry->certain;
    entry->concurrent = entry->concurrent || entry->puts > 0;
    entry->certain = false;
    entry->put = true;
    entry->puts++;
    record_drop(core->names, entry);
    return directory->listing;
}

bool dir_cache_put_previous(const struct core *core, uint64_t listing, struct slice key,
                            struct listing *ret)
{
    const struct directory *directory =
        listing != 0 ? listing_find(core, listing, key_parent(key)) : NULL;
    const struct entry *entry =
        directory != NULL ? map_get(&directory->entries, key_name(key)) : NULL;
    if (entry == NULL || !entry->was_certain || entry->absent || entry->concurrent)
        return false;
    *ret = entry_listing(entry);
    return true;
}

/* Ends a put of the key and, if its result is certain, updates the cached entry to `entry`. A
 * change by another session would have recalled the lease, so `listing` would no longer match. That
 * does not hold for a put that began before the grant, which may have been replaced before it. */
void dir_cache_put_end(struct core *core, uint64_t listing, struct slice key,
                       const struct listing *entry, struct blob *record, bool all)
{
    const struct directory *directory = listing_find(core, listing, key_parent(key));
    struct entry *to = directory != NULL ? map_get(&directory->entries, key_name(key)) : NULL;
    if (to == NULL || --to->puts > 0)
        return;
    if (entry != NULL && to->was_leased && !to->concurrent && (to->was_certain || all)) {
        entry_set(to, entry, true);
        if (to->certain && record != NULL)
            record_keep(core->names, to, record);
    }
    to->concurrent = to->was_certain = false;
}

void dir_cache_invalidate(struct core *core, struct slice directory)
{
    back_off(core, directory, RECALL_BACKOFF_MS);
}
