package limit

import "time"

// Silence is the longest time that a slow response may send nothing. Proxies end a request that is silent for much longer.
const Silence = 5 * time.Second
