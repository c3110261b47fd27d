/* names: creates, deletes and lists the names of the directory "d". */
#ifndef TOYSTORE_SCENARIO_NAMES_H
#define TOYSTORE_SCENARIO_NAMES_H

#include "../rule.h"
#include "../scale/rows.h"

static inline void delete_key(unsigned node, const char *key)
{
    const struct toystore_request request = {
        .type = TOYSTORE_PUT, .key = bytes_text(key), .change = TOYSTORE_DELETE};
    assert_int_equal(cluster_call(node, &request)->status, TOYSTORE_OK);
}

static inline void delete_numbered(unsigned node, const char *prefix, unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        delete_key(node, numbered(prefix, i));
}

/* From now on a replica gets no write that it has missed, except by read repair. */
static inline void lose_repairs(void)
{
    cluster_lose_comparing(true);
    cluster_lose(METHOD_TRANSFER, true);
    cluster_lose(METHOD_HINT_PUT, true);
}

/* Returns the names of all pages of a listing, each followed by a space, or the word of the status
 * that has ended it. The text is valid until the next call. */
static inline const char *list_all(unsigned node, struct toystore_request request)
{
    static char names[1 << 16];
    char position[TOYSTORE_COMPONENT_SIZE_MAX + 4];
    size_t size = 0;
    request.key = bytes_text("d");
    for (;;) {
        const struct toystore_result *page = cluster_call(node, &request);
        if (page->status != TOYSTORE_OK)
            return toystore_status_word(page->status);
        for (size_t i = 0; i < page->entry_count; i++) {
            const struct toystore_entry *entry = &page->entries[i];
            size += (size_t)snprintf(names + size, sizeof names - size, "%.*s%s ",
                                     (int)entry->name.size, (const char *)entry->name.data,
                                     entry->kind == TOYSTORE_DIRECTORY ? "/" : "");
            assert_true(size < sizeof names);
            request.after = entry->cookie;
        }
        names[size] = '\0';
        if (!page->more)
            return names;
        if (request.type == TOYSTORE_LIST_SORTED) {
            request.value.size = page->versions[0].value.size;
            request.value.data = memcpy(position, page->versions[0].value.data, request.value.size);
        }
    }
}

static inline const char *list_by_cookie(unsigned node)
{
    return list_all(node, (struct toystore_request){.type = TOYSTORE_LIST});
}

static inline const char *list_sorted(unsigned node, const char *from, const char *prefix,
                                      unsigned limit)
{
    return list_all(node, (struct toystore_request){.type = TOYSTORE_LIST_SORTED,
                                                    .value = bytes_text(from),
                                                    .extra = bytes_text(prefix),
                                                    .limit = limit});
}

static inline unsigned count_names(const char *names)
{
    unsigned count = 0;
    for (; *names != '\0'; names++)
        count += *names == ' ';
    return count;
}

#endif
