// `spin -DWITHOUT=Name` removes one of the safeguards that a model lists at its top.
#ifndef WITHOUT
#define WITHOUT 0
#endif
#define without(safeguard) (safeguard == WITHOUT)
