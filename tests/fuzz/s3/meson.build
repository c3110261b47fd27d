foreach name : ['access_keys', 'lifecycle', 'names', 'payload', 'request', 'versions', 'xml']
  fuzz_programs += {'s3_' + name: executable('fuzz_s3_' + name, 'fuzz_' + name + '.c',
    link_with: [s3_text_lib, fs_lib], dependencies: fuzz_driver)}
endforeach
subdir('bucket')
subdir('object')
