-- Releases a lock and hands it over to the next waiter.
--#include lib/notify.lua

return release_and_notify()
