/* The kernel's cache of directory entries, with a fake clock and a fake kernel. */
#include "mount/fuse/dentry_cache.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { PARENT = 5, OTHER_PARENT = 6, NODE = 7, THREAD = 40, KEY_HASH = 1, LISTING_HASH = 2 };

static struct dentry_cache *cache;
static struct {
    uint64_t now_ms, lease_until_ms;
    uint64_t timer_ms; /* 0: no timer is set */
    void (*fire)(void *arg);
    void *fire_arg;
    void (*call)(void *job), (*done)(void *job); /* the offloaded job; NULL: none */
    void *job;
    uint64_t invalidated; /* the last node */
    struct dentry_name expired;
    int expiry_result;
    bool resumed;
    unsigned woken;
} fake;

static uint64_t fake_now_ns(void *arg)
{
    (void)arg;
    return fake.now_ms * 1000000;
}

static uint64_t fake_after(void *arg, unsigned ms, void (*fire)(void *fire_arg), void *fire_arg)
{
    (void)arg;
    assert_int_equal(fake.timer_ms, 0);
    fake.fire = fire;
    fake.fire_arg = fire_arg;
    return fake.timer_ms = fake.now_ms + ms;
}

static void fake_cancel(void *arg, uint64_t timer)
{
    (void)arg;
    assert_int_equal(timer, fake.timer_ms);
    fake.timer_ms = 0;
}

static bool fake_find_lease(void *arg, uint64_t parent, uint64_t node, struct dentry_name *ret_name,
                            struct entry_lease *ret_lease)
{
    (void)arg;
    (void)node;
    *ret_name = dentry_name_of(parent, slice_str("d"));
    *ret_lease = (struct entry_lease){
        .until_us = fake.lease_until_ms * 1000, .key_hash = KEY_HASH, .leased_hash = LISTING_HASH};
    return fake.lease_until_ms != 0;
}

static void fake_invalidate(void *arg, uint64_t node)
{
    (void)arg;
    fake.invalidated = node;
}

static int fake_expire(void *arg, const struct dentry_name *entry)
{
    (void)arg;
    fake.expired = *entry;
    return fake.expiry_result;
}

static void fake_offload(void *arg, void (*call)(void *job), void (*done)(void *job), void *job)
{
    (void)arg;
    assert_null(fake.job);
    fake.call = call;
    fake.done = done;
    fake.job = job;
}

static bool fake_has_resumed(struct caller_progress *caller)
{
    (void)caller;
    return fake.resumed;
}

static void finish_expiry(void)
{
    void *job = fake.job;
    assert_non_null(job);
    fake.job = NULL;
    fake.call(job);
    fake.done(job);
}

static void pass_ms(unsigned ms)
{
    for (unsigned i = 0; i < ms; i++) {
        if (++fake.now_ms < fake.timer_ms || fake.timer_ms == 0)
            continue;
        fake.timer_ms = 0;
        fake.fire(fake.fire_arg);
    }
}

/* Acts like a GETATTR of the directory `*arg`, and counts when it may be answered. */
static void getattr(void *arg, int error)
{
    const uint64_t *node = arg;
    if (error == 0 && dentry_cache_blocks(cache, *node))
        dentry_cache_wait(cache, *node, getattr, arg);
    else
        fake.woken++;
}

static uint64_t parent = PARENT, other_parent = OTHER_PARENT;

/* Looks the directory up until it is busy. Returns true if the last reply may be cached. */
static bool look_up_often(void)
{
    for (unsigned i = 1; i < DENTRY_BUSY_LOOKUPS; i++)
        assert_true(dentry_cache_grant(cache, PARENT, NODE, THREAD) == 0);
    return dentry_cache_grant(cache, PARENT, NODE, THREAD) > 0;
}

static int setup(void **state)
{
    (void)state;
    memset(&fake, 0, sizeof fake);
    fake.now_ms = 10000;
    fake.lease_until_ms = fake.now_ms + 1800;
    const struct dentry_cache_config config = {
        .face = {.now_ns = fake_now_ns, .after = fake_after, .cancel = fake_cancel},
        .find_lease = fake_find_lease,
        .invalidate = fake_invalidate,
        .expire = fake_expire,
        .offload = fake_offload,
        .has_resumed = fake_has_resumed};
    cache = dentry_cache_new(&config);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    dentry_cache_free(cache);
    return fake.timer_ms == 0 ? 0 : -1;
}

static void timeout_ends_within_the_lease(void **state)
{
    (void)state;
    fake.lease_until_ms = 0;
    assert_false(look_up_often());
    fake.lease_until_ms = fake.now_ms + DENTRY_TIMEOUT_MS;
    assert_true(dentry_cache_grant(cache, PARENT, NODE, THREAD) == 0);
    fake.lease_until_ms = fake.now_ms + 200;
    assert_true(dentry_cache_grant(cache, PARENT, NODE, THREAD) > 0);
    dentry_cache_note_request(cache, THREAD);
    for (unsigned ms = 0; ms < 300; ms++, pass_ms(1))
        assert_false(dentry_cache_blocks(cache, PARENT));
    assert_int_equal(fake.timer_ms, 0);
}

static void recall_blocks_the_parent_until_the_expiry(void **state)
{
    (void)state;
    for (uint64_t hash = KEY_HASH; hash <= LISTING_HASH; hash++) {
        fake.invalidated = fake.woken = 0;
        fake.lease_until_ms = fake.now_ms + 1800;
        assert_true(look_up_often());
        dentry_cache_note_request(cache, THREAD);
        dentry_cache_revoke(cache, 99);
        assert_false(dentry_cache_blocks(cache, PARENT));
        dentry_cache_revoke(cache, hash);
        assert_int_equal(fake.invalidated, PARENT);
        assert_false(dentry_cache_blocks(cache, OTHER_PARENT));
        getattr(&parent, 0);
        assert_int_equal(fake.woken, 0);
        finish_expiry();
        assert_int_equal(fake.expired.parent, PARENT);
        assert_string_equal(fake.expired.name, "d");
        assert_int_equal(fake.woken, 1);
        assert_false(look_up_often()); /* it backs off */
        pass_ms(1200);
    }
}

/* An expiry before the caller has started the timeout would be undone. */
static void expiry_waits_for_the_caller(void **state)
{
    (void)state;
    assert_true(look_up_often());
    dentry_cache_revoke_all(cache);
    getattr(&parent, 0);
    dentry_cache_note_request(cache, THREAD + 1);
    pass_ms(500);
    assert_null(fake.job);
    assert_int_equal(fake.woken, 0);
    fake.resumed = true;
    pass_ms(20);
    finish_expiry();
    assert_int_equal(fake.woken, 1);
}

/* The sender of the GETATTR may hold the lock that the expiry needs. */
static void blocked_or_failed_expiry_waits_for_the_timeout(void **state)
{
    (void)state;
    fake.resumed = true;
    fake.expiry_result = -EINVAL;
    for (unsigned fails = 0; fails <= 1; fails++) {
        fake.woken = 0;
        fake.lease_until_ms = fake.now_ms + 1800;
        assert_true(look_up_often());
        dentry_cache_revoke(cache, KEY_HASH);
        getattr(&parent, 0);
        if (fails)
            finish_expiry();
        pass_ms(DENTRY_TIMEOUT_MS);
        assert_int_equal(fake.woken, 0);
        pass_ms(50);
        assert_int_equal(fake.woken, 1);
        if (!fails)
            finish_expiry();
        pass_ms(1200);
    }
}

/* The mount stops before it has written the reply, so the timeout starts after the lease. */
static void stalled_mount_blocks_the_parent(void **state)
{
    (void)state;
    assert_true(look_up_often());
    fake.now_ms += 60000;
    getattr(&parent, 0);
    assert_int_equal(fake.woken, 0);
    finish_expiry();
    assert_int_equal(fake.woken, 1);
}

static void renamed_entry_is_expired_at_its_new_name(void **state)
{
    (void)state;
    const struct dentry_name old = dentry_name_of(PARENT, slice_str("d"));
    const struct dentry_name new = dentry_name_of(OTHER_PARENT, slice_str("e"));
    fake.resumed = true;
    assert_true(look_up_often());
    dentry_cache_revoke(cache, KEY_HASH);
    getattr(&parent, 0); /* its expiry waits for the lock that the rename holds */
    dentry_cache_note_rename(cache, &new, &old, false, THREAD);
    assert_false(dentry_cache_blocks(cache, OTHER_PARENT));
    dentry_cache_note_rename(cache, &new, &old, true, THREAD);
    assert_int_equal(fake.invalidated, OTHER_PARENT);
    fake.expiry_result = -ENOENT;
    finish_expiry();
    assert_int_equal(fake.woken, 1);
    getattr(&other_parent, 0);
    assert_int_equal(fake.woken, 1);
    finish_expiry();
    assert_string_equal(fake.expired.name, "e");
    assert_int_equal(fake.woken, 2);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(timeout_ends_within_the_lease),   TEST(recall_blocks_the_parent_until_the_expiry),
        TEST(expiry_waits_for_the_caller),     TEST(blocked_or_failed_expiry_waits_for_the_timeout),
        TEST(stalled_mount_blocks_the_parent), TEST(renamed_entry_is_expired_at_its_new_name)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
