/* Reads and starts the record of the trusted clock; see trusted_expiry_clock.h. */
#include "vfs/trusted_expiry_clock.h"

#include "fs/core/store/internal_record_io.h"

#include <errno.h>
#include <stdlib.h>

struct reading {
    struct store_face face;
    trusted_clock_done_fn *done;
    void *arg;
};

static void reading_on_record(void *arg, int error, const char *why, struct slice value)
{
    struct reading reading = *(struct reading *)arg;
    struct clock_record record;
    free(arg);
    if (error < 0) {
        reading.done(reading.arg, error, why, NULL);
    } else if (value.size == 0) {
        reading.done(reading.arg, -ENOENT, "the trusted clock has not been started", NULL);
    } else if (!clock_record_decode(value, &record)) {
        reading.done(reading.arg, -EPROTO,
                     "a newer toystore wrote the trusted clock; upgrade this one", NULL);
    } else {
        struct trusted_time time = trusted_time_of(&record, reading.face.wall_ns(reading.face.arg));
        reading.done(reading.arg, 0, NULL, &time);
    }
}

static struct reading *reading_new(const struct store_face *face, trusted_clock_done_fn *done,
                                   void *arg)
{
    struct reading *reading = base_alloc(sizeof *reading);
    *reading = (struct reading){*face, done, arg};
    return reading;
}

void trusted_clock_read(const struct store_face *face, trusted_clock_done_fn *done, void *arg)
{
    internal_record_read(face, KEY_TRUSTED_CLOCK, reading_on_record, reading_new(face, done, arg));
}

static int start_edit(void *arg, struct slice value, struct buf *out)
{
    const struct reading *reading = arg;
    struct clock_record record = {0};
    if (value.size > 0)
        return INTERNAL_RECORD_KEEP;
    clock_record_confirm(&record, reading->face.wall_ns(reading->face.arg));
    clock_record_encode(&record, out);
    return 0;
}

void trusted_clock_start(const struct store_face *face, trusted_clock_done_fn *done, void *arg)
{
    internal_record_update(face, KEY_TRUSTED_CLOCK, INTERNAL_RECORD_DURABLE, start_edit,
                           reading_on_record, reading_new(face, done, arg));
}
