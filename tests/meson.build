# Sanitizers look neither at broken cores nor, but for one test, at whole programs.
plain = get_option('b_sanitize') == 'none'
# Helpers that several suites link. A test also takes the product's objects, so that no source is compiled twice.
faults_lib = static_library('fault_injection', 'system/lib/faults.c', pic: true)
disk_model_lib = static_library('disk_model', 'sim/body_model.c', 'sim/disk.c', 'sim/scratch_model.c',
                                include_directories: [include, '.'])
disk_model_objects = disk_model_lib.extract_all_objects(recursive: false)
broken_rule_lib = static_library('broken_rule', 'sim/broken.c', include_directories: [include, '.'])
broken_rule_objects = broken_rule_lib.extract_all_objects(recursive: false)
# Unit tests: one line each. A test links the static libraries of the rooms that it tests.
subdir('unit')
subdir('model')
subdir('scenario')
subdir('bench')
subdir('docs')
subdir('fuzz')
subdir('system')
subdir('sim')
subdir('stories')
