//! `stampede.v1.StampService`: the public check of a code, and the QR image that leads to it.
//!
//! It is a service of its own so that its calls, which anyone can make, stay out of the SLIs.

use std::net::IpAddr;
use std::sync::Arc;

use qrcode::render::svg;
use qrcode::{Color, EcLevel, QrCode};
use stampede_net::Call;
use stampede_net::errors::{Failure, Reason};
use stampede_net::security::{Remote, Rights};
use stampede_proto::v1::stamp_service_server::StampService;
use stampede_proto::v1::{self, ImageFormat, SerialStatus};
use tonic::{Request, Response, Status};

use super::Issuance;
use crate::ledger_node::LedgerNode;
use crate::limits::QR_MODULE_PIXELS;
use crate::rest::envelope::authority;

/// Width of the blank border that ISO/IEC 18004 requires, in modules.
const QUIET_ZONE: u32 = 4;

/// The scheme and host at which the public reaches the verification page.
#[derive(Clone)]
pub struct PublicUrl(pub Arc<str>);

impl PublicUrl {
    /// Returns the address that a request names, if it is a trial on this machine. No other address
    /// is guessed, because a QR image stays on its document permanently.
    pub(crate) fn of_local_trial<B>(request: &hyper::Request<B>, remote: &Remote) -> Option<Self> {
        let authority = authority(request)?;
        let host = authority.host().trim_matches(['[', ']']);
        let is_loopback = host.parse().map_or(host == "localhost", |ip: IpAddr| ip.is_loopback());
        let is_forwarded = ["forwarded", "x-forwarded-for", "x-forwarded-host"]
            .into_iter()
            .any(|name| request.headers().contains_key(name));

        let is_trial = is_loopback && !is_forwarded && !remote.uses_tls();
        is_trial.then(|| Self(format!("http://{authority}").into()))
    }
}

#[tonic::async_trait]
impl<N: LedgerNode> StampService for Issuance<N> {
    async fn check_stamp(
        &self,
        request: Request<v1::CheckStampRequest>,
    ) -> Result<Response<v1::VerifySerialResponse>, Status> {
        let (call, request) = Call::begin(request);
        let anonymous = Call { rights: Rights::default(), ..call };
        let v1::CheckStampRequest { code, document_sha256 } = request;
        let request = v1::VerifySerialRequest { code, document_sha256, ..Default::default() };
        let verified = self.verify(&request, &anonymous).await.map_err(for_the_public)?;
        // Omit the read position, because its log index would tell the public how busy the seller
        // is.
        Ok(Response::new(v1::VerifySerialResponse {
            order_id: String::new(),
            mark: None,
            ..verified
        }))
    }

    async fn get_stamp_qr(
        &self,
        request: Request<v1::GetStampQrRequest>,
    ) -> Result<Response<v1::GetStampQrResponse>, Status> {
        let (call, request) = Call::begin(request);
        let v1::GetStampQrRequest { code, format } = request;
        let format = ImageFormat::try_from(format)
            .map_err(|_| Failure::invalid("format", "must be PNG or SVG"))?;
        let base = call.extensions.get::<PublicUrl>();
        let request = v1::VerifySerialRequest { code, ..Default::default() };
        let verified = self.verify(&request, &call).await?;
        // Refuse a code that was not issued. The image ends up on a document, where a wrong code
        // could not be corrected.
        if !matches!(
            verified.status(),
            SerialStatus::Issued | SerialStatus::Stamped | SerialStatus::Voided
        ) {
            let message = "no issued stamp has this code: check it for typing errors";
            return Err(Failure::new(Reason::StampUnknown, message).into());
        }
        let why = "may be an address that the public cannot open: the operator must set \
                   serials.public_url";
        let PublicUrl(base) = base.ok_or_else(|| Failure::invalid("host", why))?;
        Ok(Response::new(draw(format!("{base}/verify/{}", verified.code), format)?))
    }
}

/// Removes what an error says about the cluster, such as the leader's address.
fn for_the_public(failure: Failure) -> Failure {
    match failure.reason {
        Reason::InvalidField => failure,
        reason => Failure::new(reason, "the stamp could not be checked: try again"),
    }
}

fn draw(url: String, format: ImageFormat) -> Result<v1::GetStampQrResponse, Failure> {
    // Level Q tolerates damage to a quarter of the symbol, which helps when documents are folded
    // and scanned.
    let symbol = QrCode::with_error_correction_level(&url, EcLevel::Q);
    let symbol = symbol.map_err(|_| Failure::invalid("host", "is too long for a QR image"))?;
    let (content_type, image) = match format {
        ImageFormat::Unspecified | ImageFormat::Png => {
            ("image/png", to_png(&symbol).expect("the pixels match the header"))
        }
        ImageFormat::Svg => {
            let image = symbol
                .render::<svg::Color<'_>>()
                .module_dimensions(QR_MODULE_PIXELS, QR_MODULE_PIXELS)
                .build();
            ("image/svg+xml", image.into_bytes())
        }
    };
    Ok(v1::GetStampQrResponse { url, content_type: content_type.to_owned(), image })
}

/// Encodes the symbol with one bit for each pixel. A QR module is 8 pixels wide, so it takes
/// exactly one byte of a row.
fn to_png(symbol: &QrCode) -> Result<Vec<u8>, png::EncodingError> {
    const _: () = assert!(QR_MODULE_PIXELS == u8::BITS);
    let modules = u32::try_from(symbol.width()).expect("a symbol has at most 177 modules a side");
    let side = modules + 2 * QUIET_ZONE;
    let inside = QUIET_ZONE..QUIET_ZONE + modules;
    let is_dark = |x: u32, y: u32| {
        inside.contains(&x)
            && inside.contains(&y)
            && symbol[((x - QUIET_ZONE) as usize, (y - QUIET_ZONE) as usize)] == Color::Dark
    };
    let row =
        |y| (0..side).map(move |x| if is_dark(x, y / QR_MODULE_PIXELS) { 0 } else { u8::MAX });
    let pixels: Vec<u8> = (0..side * QR_MODULE_PIXELS).flat_map(row).collect();
    let mut image = Vec::new();
    let mut encoder =
        png::Encoder::new(&mut image, side * QR_MODULE_PIXELS, side * QR_MODULE_PIXELS);
    encoder.set_color(png::ColorType::Grayscale);
    encoder.set_depth(png::BitDepth::One);
    let mut writer = encoder.write_header()?;
    writer.write_image_data(&pixels)?;
    writer.finish()?;
    Ok(image)
}
