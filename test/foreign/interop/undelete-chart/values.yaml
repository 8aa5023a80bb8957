image: example.com/web:1
debug: true
