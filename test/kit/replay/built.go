package replay

// Built reports whether this binary was built with the overlay, which replaces this file.
const Built = false
