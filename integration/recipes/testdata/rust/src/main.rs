//! Splits a bill, and fails for 0 people. The test takes telemetry.rs from the manual.

mod telemetry;

use axum::{Router, extract::Path, http::StatusCode, middleware, routing::get};
use tokio::net::TcpListener;

async fn split(Path(people): Path<u32>) -> Result<String, StatusCode> {
    match 60_u32.checked_div(people) {
        Some(share) => Ok(share.to_string()),
        None => Err(StatusCode::INTERNAL_SERVER_ERROR),
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let provider = telemetry::init()?;
    let app = Router::new()
        .route("/split/{people}", get(split))
        .route_layer(middleware::from_fn(telemetry::trace));
    let listener = TcpListener::bind(std::env::var("SHOP_ADDRESS")?).await?;
    axum::serve(listener, app).await?;
    Ok(provider.shutdown()?)
}
