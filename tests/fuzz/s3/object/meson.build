foreach name : ['s3_parts', 's3_tags']
  fuzz_programs += {name: executable('fuzz_' + name, 'fuzz_' + name + '.c',
    link_with: s3_text_lib, dependencies: fuzz_driver)}
endforeach
