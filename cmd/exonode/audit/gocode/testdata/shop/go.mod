module example.com/shop

go 1.25

require github.com/exonode/exonode v0.0.0

replace github.com/exonode/exonode => ./exonode
