/* stores: the stores that come with toystore, by the name of --store, and reads of any store. */
#include "io/store/stores.h"

#include "io/store/store_rocksdb.h"

const struct toystore_store_ops *const toystore_stores[] = {&store_rocksdb, &store_memory, NULL};

const struct toystore_store_ops *store_by_name(const char *name)
{
    for (size_t i = 0; toystore_stores[i] != NULL; i++) {
        if (strcmp(toystore_stores[i]->name, name) == 0)
            return toystore_stores[i];
    }
    return NULL;
}

int store_scan_page(struct toystore_store *store, const struct store_page *page,
                    toystore_entry_fn *entry, void *arg)
{
    assert(!page->may_stop);
    return store_scan_bounded(store, page, entry, arg, NULL);
}

int store_scan_bounded(struct toystore_store *store, const struct store_page *page,
                       toystore_entry_fn *entry, void *arg, struct blob **ret_stop)
{
    const struct toystore_store_ops *ops = store->ops;
    if (ops == &store_rocksdb)
        return rocksdb_scan_page(store, page, entry, arg, ret_stop);
    return (page->keys_only && ops->scan_keys != NULL ? ops->scan_keys : ops->scan)(
        store, page->space, bytes_of(page->from), bytes_of(page->to), entry, arg);
}

static void copy_value(void *arg, struct toystore_bytes value)
{
    struct blob **ret = arg;
    *ret = blob_copy(slice_from(value));
}

int store_load(struct toystore_store *store, enum toystore_space space, struct slice key,
               struct blob **ret_value)
{
    if (store->ops == &store_rocksdb)
        return rocksdb_load(store, space, key, ret_value);
    return store->ops->get(store, space, bytes_of(key), copy_value, ret_value);
}
