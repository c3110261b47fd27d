/* While the kernel blocks the worker, the queue holds each dentry once. */
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "fs/mount/fuse/invalidate.h"

static sem_t entered, unblocked, ended;
static char forgotten[100];

static void forget(void *arg, uint64_t parent, const char *name)
{
    (void)arg;
    size_t used = strlen(forgotten);
    snprintf(forgotten + used, sizeof forgotten - used, "%u/%s ", (unsigned)parent, name);
    if (used == 0) {
        sem_post(&entered);
        sem_wait(&unblocked);
    }
}

static int post(void *arg, void (*call)(void *call_arg), void *call_arg)
{
    (void)arg;
    call(call_arg);
    return 0;
}

static void on_ended(void *arg)
{
    (void)arg;
    sem_post(&ended);
}

static void a_waiting_dentry_is_not_queued_again(void **state)
{
    (void)state;
    struct invalidate_config config = {.forget = forget, .post = post};
    struct invalidate_queue *queue;
    sem_init(&entered, 0, 0);
    sem_init(&unblocked, 0, 0);
    sem_init(&ended, 0, 0);
    assert_int_equal(invalidate_new(&config, &queue), 0);
    invalidate_dentry(queue, 1, "a");
    sem_wait(&entered); /* this job has begun, so it does not stand for a later one */
    for (int i = 0; i < 1000; i++) {
        invalidate_dentry(queue, 1, "a");
        invalidate_dentry(queue, 1, "b");
        invalidate_dentry(queue, 2, "a");
    }
    invalidate_end(queue, on_ended, NULL);
    sem_post(&unblocked);
    sem_wait(&ended);
    invalidate_close(queue);
    invalidate_free(queue);
    assert_string_equal(forgotten, "1/a 1/a 1/b 2/a ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_waiting_dentry_is_not_queued_again)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
