/* The length of a day, in a file of its own, so that a test program can replace it. The released
 * programs have no such setting, because a mistake in it would delete data. */
#include "s3/lifecycle/lifecycle.h"
#include "s3/lifecycle/rules.h"

int64_t s3_lifecycle_day_s(void)
{
    return LIFECYCLE_DAY_S;
}
