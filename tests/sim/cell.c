/* cell: see cell.h. */
#include "sim/cell.h"

#include <stdlib.h>

void cell_free(struct cell *cell)
{
    free(cell->writes);
}

size_t cell_begin(struct cell *cell, uint32_t value, uint32_t tick)
{
    assert(tick > 0);
    if (cell->count == cell->capacity) {
        cell->capacity = max_size(8, 2 * cell->capacity);
        cell->writes = base_realloc(cell->writes, cell->capacity * sizeof *cell->writes);
    }
    cell->writes[cell->count] = (struct cell_write){
        .value = value, .began = tick, .ended = CELL_NEVER, .confirmed = CELL_NEVER};
    return cell->count++;
}

bool cell_shows(const struct cell *cell, const struct cell_write *write, uint32_t tick)
{
    for (size_t i = cell->count; i-- > 0 && cell->writes[i].began > write->ended;)
        if (cell->writes[i].confirmed < tick)
            return false;
    return !write->refused;
}

bool cell_allows(const struct cell *cell, uint32_t value, uint32_t tick)
{
    static const struct cell_write initial;
    for (size_t i = cell->count; i-- > 0;)
        if (cell->writes[i].value == value && cell_shows(cell, &cell->writes[i], tick))
            return true;
    return value == 0 && cell_shows(cell, &initial, tick);
}
