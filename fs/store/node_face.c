#include "store/node_face.h"

static struct toystore *node_of(void *arg)
{
    return *(struct toystore **)arg;
}

static int face_submit(void *arg, const struct toystore_request *request, toystore_done_fn *done,
                       void *done_arg)
{
    return toystore_submit(node_of(arg), request, done, done_arg);
}

static struct toystore_op face_op_new(void *arg)
{
    return toystore_op_new(node_of(arg));
}

static uint64_t face_after(void *arg, unsigned ms, void (*fire)(void *), void *fire_arg)
{
    return node_of(arg) ? toystore_after(node_of(arg), ms, fire, fire_arg) : 0;
}

static void face_cancel(void *arg, uint64_t timer)
{
    if (node_of(arg))
        toystore_cancel(node_of(arg), timer);
}

static uint64_t face_now_ns(void *arg)
{
    (void)arg;
    return toystore_now_ns();
}

static int64_t face_wall_ns(void *arg)
{
    (void)arg;
    return toystore_wall_ns();
}

static unsigned face_protocol(void *arg)
{
    return toystore_protocol(node_of(arg));
}

static bool face_majority(void *arg)
{
    return toystore_majority(node_of(arg));
}

struct store_face node_face(struct toystore **node)
{
    return (struct store_face){.arg = node,
                               .submit = face_submit,
                               .op_new = face_op_new,
                               .after = face_after,
                               .cancel = face_cancel,
                               .now_ns = face_now_ns,
                               .wall_ns = face_wall_ns,
                               .protocol = face_protocol,
                               .majority = face_majority};
}
