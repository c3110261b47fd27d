#include "fs/core/store/internal_record.h"
