package config

import "github.com/clewtrace/clew/internal/setting"

// fitSizes keeps the size limits consistent, so that an operator needs to set only one. The default
// request limit shrinks to fit the related limits that are set, and the related defaults grow to fit the
// request limit.
func (c *Config) fitSizes() {
	request := &c.Distributor.MaxRequestBytes
	around := map[string]*setting.Bytes{
		"distributor.max_in_flight_bytes": &c.Distributor.MaxInFlightBytes,
		"distributor.forward_queue_bytes": &c.Distributor.ForwardQueueBytes,
		"ingester.max_portion_bytes":      &c.Ingester.MaxPortionBytes,
	}
	_, fixed := c.origins["distributor.max_request_bytes"]
	for key, v := range around {
		if _, set := c.origins[key]; set && !fixed {
			*request = min(*request, *v)
		}
	}
	for key, v := range around {
		if _, set := c.origins[key]; !set {
			*v = max(*v, *request)
		}
	}
	if _, set := c.origins["gateway.max_body_bytes"]; !set { // the gateway must pass what the backends accept
		c.Gateway.MaxBodyBytes = min(max(c.Gateway.MaxBodyBytes, *request, c.Frontend.MaxUploadBytes), 1<<30)
	}
}

// fitBlockAges lets the ages that an operator has set hold for small blocks too.
func (c *Config) fitBlockAges() {
	isSet := func(key string) bool { return c.Origin("ingester.block."+key) != "" }
	if (isSet("max_age") || isSet("max_idle")) && !isSet("max_small_age") {
		c.Ingester.Block.MaxSmallAge = 0
	}
}
