fuzz_programs += {'class_list': executable('fuzz_class_list', 'fuzz_class_list.c',
  link_with: [fs_lib, wire_lib, base_lib], dependencies: fuzz_driver)}
