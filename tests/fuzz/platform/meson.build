fuzz_programs += {'record_delta': executable('fuzz_record_delta', 'fuzz_record_delta.c',
  link_with: base_lib, dependencies: fuzz_driver)}
